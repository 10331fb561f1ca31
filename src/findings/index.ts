export {
  anyOf,
  CATALOG,
  type Found,
  isNotice,
  listOf,
  SERVICE_CAUSES,
  withCauses,
} from './catalog.js';
export { Findings, type FindingsDependencies, type Report } from './findings.js';
export { ofFreeSpace } from './free-space.js';
