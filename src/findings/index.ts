export {
  anyOf,
  CATALOG,
  type Finding,
  type FindingName,
  type Found,
  isNotice,
  listOf,
} from './catalog.js';
export { Findings, type FindingsDependencies, type Report } from './findings.js';
