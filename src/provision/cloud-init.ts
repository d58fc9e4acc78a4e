/** Merges the user's cloud-init configuration with the settings that belt requires on a new machine. */
import { Document, isMap, isScalar, isSeq, type YAMLMap } from 'yaml';

import { BeltError } from '../errors.ts';
import { keyOf, readYaml } from '../input/yaml.ts';
import type { Mapping } from './first-boot/cloud-config.ts';
import { findConflicts } from './first-boot/conflicts.ts';
import { filesWith, sequenceOf, usersWith } from './first-boot/login.ts';

/** The first line of a cloud-init configuration. */
const HEADER = '#cloud-config';
/** The settings that belt relies on to authenticate a new machine. */
const RESERVED_KEYS = ['ssh_keys', 'ssh_deletekeys'] as const;

/** Lists in which belt's items and the user's are concatenated. */
const MERGED_LISTS = ['bootcmd', 'ssh_authorized_keys'];

// Preserves values as written. cloud-init reads YAML 1.1, which interprets yes, 0644 and '12:30' differently.
const read = (text: string) => readYaml(text, 'failsafe');

const refusal = (file: string, why: string): BeltError =>
  new BeltError('config', `cloud_init: ${file} ${why}`, {
    hint: { rerun: true, text: 'Correct the file, and rerun the command.' },
  });

/** Returns a document without aliases, in which a key can be replaced without affecting another. */
function parseUserConfig(text: string, file: string): { written: Document; resolved: Document; config: Mapping } {
  if (!text.startsWith(HEADER)) throw refusal(file, `must begin with ${HEADER}`);
  if (text.includes('\uFFFD')) throw refusal(file, 'is not valid UTF-8');
  const { document, root, problems, position } = read(text.replace(/^.*\n?/, ''));
  const [problem] = problems;
  if (problem !== undefined)
    throw refusal(file, `is not valid YAML: line ${position(problem.offset).line + 1}: ${problem.message}`);
  const resolved = new Document({}, { schema: 'failsafe' });
  if (root === null || document === null) return { written: resolved, resolved, config: {} };
  if (!isMap(root)) throw refusal(file, 'must be a YAML mapping');
  const taken = RESERVED_KEYS.filter((key) => root.has(key));
  if (taken.length > 0)
    throw refusal(file, `must not set ${taken.join(' and ')}, which belt uses to authenticate a new machine`);
  resolved.contents = root;
  return { written: document, resolved, config: resolved.toJS() };
}

/** Throws `config` if belt could not use a machine that boots with this file. `sshUser` is null for the image's default. */
export function requireUsableCloudInit(
  userConfig: string,
  file: string,
  sshUser: string | null,
  operators: readonly string[] = [],
): void {
  const conflicts = findConflicts(parseUserConfig(userConfig, file).config, sshUser, operators);
  if (conflicts.length === 0) return;

  const lines = conflicts.map(({ key, problem, remedy }) => `\n  ${key}: ${problem}. ${remedy}.`);
  throw new BeltError('config', `cloud_init: belt cannot use machines that boot with ${file}:${lines.join('')}`, {
    hint: { rerun: true, text: 'Make these changes, then rerun the command.' },
  });
}

/**
 * Merges `userConfig` into `ours`, with belt's list items first, and authorizes belt's keys for `sshUser`. Throws
 * `config` if `file` is not cloud-config or sets keys that the first connection depends on.
 */
export function mergeCloudInit(ours: string, userConfig: string, file: string, sshUser: string | null = null): string {
  const own = read(ours).root as YAMLMap;
  const { written, resolved, config } = parseUserConfig(userConfig, file);
  const keys = listedKeys(own);
  const login = sshUser === null ? null : { user: sshUser, keys };

  const lists = { users: usersWith(resolved, config, login), write_files: filesWith(resolved, config, login) };
  const changes = new Map<string, unknown>();
  for (const [key, items] of Object.entries(lists)) if (items !== null) changes.set(key, sequenceOf(items));

  for (const pair of own.items) {
    const key = keyOf(pair);
    const given = resolved.get(key, true);
    const isEmpty = given === undefined || (isScalar(given) && /^(|~|null)$/.test(String(given.value ?? '')));
    const { value } = pair;
    const isJoined = MERGED_LISTS.includes(key) && isSeq(value) && !isEmpty;
    if (isJoined && isMap(given)) throw refusal(file, `must have a list under ${key}`);
    changes.set(key, isJoined ? sequenceOf([...value.items, ...(isSeq(given) ? given.items : [given])]) : value);
  }

  // A resolved pair or node may be shared with an alias, so it is replaced and never modified.
  const merged = [...changes.keys()].some((key) => key in config) ? resolved : written;
  for (const [key, value] of changes) {
    merged.delete(key);
    merged.set(key, value);
  }
  return `${HEADER}\n${merged.toString({ lineWidth: 0, doubleQuotedAsJSON: true })}`;
}

const listedKeys = (own: YAMLMap): string[] => own.toJSON().ssh_authorized_keys;
