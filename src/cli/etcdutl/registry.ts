import { HELP, type Program } from '../framework/command.js';
import { durationOption, type OptionSpec, textOption } from '../framework/options.js';
import type { UtlContext } from './context.js';

const GLOBAL_OPTIONS: readonly OptionSpec[] = [
  durationOption(
    'timeout',
    '10s',
    'how long to wait for a member that uses the data, 0 for no limit',
  ),
  {
    ...textOption('write-out', 'simple', 'output: fields, json, protobuf, simple or table'),
    short: 'w',
  },
];

export const ETCDUTL: Program<UtlContext> = {
  name: 'etcdutl',
  summary: 'Works on snapshot files and data directories without a server.',
  groups: [
    {
      title: 'Available Commands:',
      commands: {
        backup: {
          summary: 'Shows, checks and restores what --backup-url has saved',
          load: async () => (await import('./backup.js')).backup,
        },
        completion: {
          summary: 'Writes a completion script for a shell',
          load: async () =>
            (await import('../framework/completion-scripts.js')).completionCommand(ETCDUTL),
        },
        defrag: {
          summary: 'Frees disk space of a member that is not running',
          load: async () => (await import('./defrag.js')).defrag,
        },
        hashkv: {
          summary: 'Shows the hash of the history in a snapshot file',
          load: async () => (await import('./hashkv.js')).hashkv,
        },
        help: HELP,
        migrate: {
          summary: 'Converts data between etcd and kvorum',
          load: async () => (await import('./migrate.js')).migrate,
        },
        'reset-root-password': {
          summary: "Sets root's password through the files of a running member",
          isAddition: true,
          load: async () => (await import('./reset-root-password.js')).reset,
        },
        snapshot: {
          summary: 'Checks and restores snapshot files',
          load: async () => (await import('./snapshot.js')).snapshot,
        },
        verify: {
          summary: "Checks a member's store and WAL for damage",
          isAddition: true,
          load: async () => (await import('./verify.js')).verify,
        },
        version: {
          summary: 'Shows the version of etcdutl',
          load: async () => (await import('./version.js')).version,
        },
      },
    },
  ],
  globalOptions: GLOBAL_OPTIONS,
  optionsHint: undefined,
  describes: false,
};
