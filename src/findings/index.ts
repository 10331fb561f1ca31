export { CATALOG, type Finding, type FindingName, listOf } from './catalog.js';
export { Findings, type FindingsDependencies, type Report } from './findings.js';
