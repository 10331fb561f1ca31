export { type DocumentOptions, toDocument, type YamlDocument } from './document.js';
export { layOutJson } from './json.js';
export {
  DEFAULT_REGISTRY,
  isNamespaceName,
  namespaceOf,
  registriesOf,
  resourceOf,
} from './keys.js';
export { type Lifecycle, lifecycleOf, type Owner } from './lifecycle.js';
export { isBoundToKey, type StoredForm, storedFormOf } from './stored-form.js';
