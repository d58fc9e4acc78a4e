/** Merges the user's cloud-init configuration with the settings that belt requires on a new machine. */
import { Document, isMap, isScalar, isSeq, type YAMLMap, YAMLSeq } from 'yaml';

import { BeltError, cmd } from '../errors.ts';
import { keyOf, readYaml } from '../input/yaml.ts';

/** The first line of a cloud-init configuration. */
const HEADER = '#cloud-config';
/** The settings that belt relies on to authenticate a new machine. */
const RESERVED_KEYS = ['ssh_keys', 'ssh_deletekeys'] as const;

/** Lists in which belt's items and the user's are concatenated. */
const MERGED_LISTS = ['bootcmd', 'ssh_authorized_keys'];

// Preserves values as written. cloud-init reads YAML 1.1, which interprets yes, 0644 and '12:30' differently.
const read = (text: string) => readYaml(text, 'failsafe');

/** Returns a document in which `changed` keys can be replaced without affecting an alias. */
function parseUserConfig(text: string, changed: readonly string[], refuse: (why: string) => BeltError): Document {
  if (!text.startsWith(HEADER)) throw refuse(`must begin with ${HEADER}`);
  const { document, root, problems, position } = read(text.replace(/^.*\n?/, ''));
  const [problem] = problems;
  if (problem !== undefined)
    throw refuse(`is not valid YAML: line ${position(problem.offset).line + 1}: ${problem.message}`);
  const resolved = new Document({}, { schema: 'failsafe' });
  if (root === null || document === null) return resolved;
  if (!isMap(root)) throw refuse('must be a YAML mapping');
  const taken = RESERVED_KEYS.filter((key) => root.has(key));
  if (taken.length > 0)
    throw refuse(`must not set ${taken.join(' and ')}, which belt uses to authenticate a new machine`);
  if (!changed.some((key) => root.has(key))) return document;
  resolved.contents = root;
  return resolved;
}

function listOf(items: readonly unknown[]): YAMLSeq {
  const list = new YAMLSeq();
  list.items = [...items];
  return list;
}

/**
 * Merges `userConfig` into `ours`, with belt's list items first. The cloud's default user stays, because belt logs in
 * as that user. Throws `config` if `file` is not cloud-config or sets keys that the first connection depends on.
 */
export function mergeCloudInit(ours: string, userConfig: string, file: string): string {
  const refuse = (why: string): BeltError =>
    new BeltError('config', `cloud_init: ${file} ${why}`, { hint: cmd`belt cluster update cloud_init=` });
  const own = (read(ours).root as YAMLMap).items;
  const merged = parseUserConfig(userConfig, ['users', ...own.map(keyOf)], refuse);
  // A resolved pair or node may be shared with an alias, so it is replaced and never modified.
  const replace = (key: string, value: unknown): void => {
    merged.delete(key);
    merged.set(key, value);
  };
  const users = merged.get('users');
  if (isSeq(users) && !users.items.some((user) => isScalar(user) && user.value === 'default'))
    replace('users', listOf([merged.createNode('default'), ...users.items]));
  for (const pair of own) {
    const [key, given] = [keyOf(pair), merged.get(keyOf(pair), true)];
    const isEmpty = given === undefined || (isScalar(given) && /^(|~|null)$/.test(String(given.value ?? '')));
    const { value } = pair;
    const isJoined = MERGED_LISTS.includes(key) && isSeq(value) && !isEmpty;
    if (isJoined && isMap(given)) throw refuse(`must have a list under ${key}`);
    replace(key, isJoined ? listOf([...value.items, ...(isSeq(given) ? given.items : [given])]) : value);
  }
  return `${HEADER}\n${merged.toString({ lineWidth: 0, doubleQuotedAsJSON: true })}`;
}
