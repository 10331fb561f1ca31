export { type DocumentOptions, toDocument, type YamlDocument } from './document.js';
export { layOutJson } from './json.js';
export { type Lifecycle, lifecycleOf, type Owner } from './lifecycle.js';
