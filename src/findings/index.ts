export { CATALOG, type Finding, type FindingName, isNotice, listOf } from './catalog.js';
export { Findings, type FindingsDependencies, type Report } from './findings.js';
