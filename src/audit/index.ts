export { AuditLog } from './audit-log.js';
export { type Author, AuthorSearch, type SoughtVersion } from './authors.js';
