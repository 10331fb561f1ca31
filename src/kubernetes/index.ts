export { inflatedSizeOf, isCompressed, uncompressed } from './compression.js';
export { type DocumentOptions, toDocument, type YamlDocument } from './document.js';
export { layOutJson } from './json.js';
export {
  type Address,
  addressOf,
  DEFAULT_REGISTRY,
  isNamespaceName,
  namespaceOf,
  registriesOf,
  resourceOf,
} from './keys.js';
export { lifecycleOf } from './lifecycle.js';
