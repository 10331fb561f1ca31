/** Limits for the data below some prefixes, or of some roles. See {@link TenantQuotas}. */
export { TenantQuotas } from './tenant-quotas.js';
