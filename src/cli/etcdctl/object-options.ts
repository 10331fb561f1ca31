import type { DocumentOptions } from '../../kubernetes/index.js';
import { booleanOption, type OptionSpec, type OptionValues } from '../framework/options.js';

/** How `--write-out=yaml` shows Kubernetes objects. */
export type ObjectChoices = Pick<DocumentOptions, 'showsSecrets' | 'showsManagedFields'>;

export const OBJECT_OPTIONS: readonly OptionSpec[] = [
  booleanOption(
    'show-secrets',
    'with -w yaml: show the data of Secrets, which is masked otherwise',
  ),
  booleanOption('show-managed-fields', 'with -w yaml: show metadata.managedFields of objects'),
];

/** The choices of a command with {@link OBJECT_OPTIONS}. */
export function objectChoices(options: OptionValues): ObjectChoices {
  return {
    showsSecrets: options.boolean('show-secrets'),
    showsManagedFields: options.boolean('show-managed-fields'),
  };
}
