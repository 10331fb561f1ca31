/** The rules for writing objects into the store past the API server. The web UI needs none of them. */
export { Controllers, isRolloutRecord, type Scope } from './controllers.js';
export { Dependents, MAX_OBJECTS } from './dependents.js';
export { type Doubt, Encodings } from './encodings.js';
export { type ObjectWrite, objectOf, readable, type StoredObject } from './objects.js';
export { type Harm, Protection } from './protection.js';
export { bringsBackUid, sideEffectsOf } from './side-effects.js';
export { type StoreReader, Surveys } from './surveys.js';
export { NO_OBJECT, type Place, WriteOrder } from './write-order.js';
