/** Gives belt's login the cluster's key in a cloud-config. cloud-init gives it only to the image's default user. Pure. */
import { type Document, isMap, isSeq, type YAMLMap, YAMLSeq } from 'yaml';

import { defaultUserOf, isTrue, listOf, type Mapping, mappingOf, namesIn } from './cloud-config.ts';
import { authorizedKeysOf } from './conflicts.ts';

export interface Login {
  readonly user: string;
  readonly keys: readonly string[];
}

/** cloud-init accepts both spellings. */
const KEY_LISTS = ['ssh_authorized_keys', 'ssh-authorized-keys'];

export function sequenceOf(items: readonly unknown[]): YAMLSeq {
  const list = new YAMLSeq();
  list.items = [...items];
  return list;
}

/** The items of a list, or a single value as a list. */
function itemsOf(node: unknown): readonly unknown[] {
  return isSeq(node) ? node.items : listOf(node);
}

/**
 * The items for `users`, or null if the key can stay as it is. A file removes the image's default user by
 * leaving out `default`, which belt only adds if it may log in as that user.
 */
export function usersWith(document: Document, config: Mapping, login: Login | null): readonly unknown[] | null {
  const users = userItems(document, config['users']);
  const isDefault = login === null || login.user === 'root' || defaultUserOf(config)['name'] === login.user;
  const isDeclared = users.some((user) => isMap(user) && user.get('name') === login?.user);
  if (users.length === 0 && isDefault) return null;

  const others = users.filter((user) => isMap(user) || ![login?.user, 'default'].includes(String(user)));
  const keepsDefault = isDefault || users.length === 0 || users.some((user) => String(user) === 'default');
  const all = others.map((user) => withKeys(user, login));
  if (keepsDefault) all.unshift('default');
  if (isDeclared || isDefault) return all;

  // lock_passwd would lock the password of a user that the image already has.
  const { user: name, keys } = login;
  const added = { name, shell: '/bin/bash', sudo: 'ALL=(ALL) NOPASSWD:ALL', lock_passwd: 'false' };
  return [...all, document.createNode({ ...added, ssh_authorized_keys: keys })];
}

/** `users` may also be a string of names, or a mapping from names to their settings. */
function userItems(document: Document, users: unknown): readonly unknown[] {
  const node = document.get('users', true);
  if (isSeq(node)) return node.items;
  if (!isMap(node)) return namesIn(users).filter((name) => !/^(|~|null)$/.test(name));

  return node.items.flatMap(({ key, value }): unknown[] => {
    if (!isMap(value)) return isTrue(value) ? [String(key)] : [];
    const entry = value.clone() as YAMLMap;
    entry.set('name', String(key));
    return [entry];
  });
}

/** A node may be shared with an alias, so the result is a copy. */
function withKeys(user: unknown, login: Login | null): unknown {
  if (!isMap(user) || login === null || user.get('name') !== login.user) return user;

  const entry = user.clone() as YAMLMap;
  const own = KEY_LISTS.flatMap((key) => itemsOf(entry.get(key, true))).filter((key) => String(key) !== '');
  for (const key of KEY_LISTS) entry.delete(key);
  entry.set('ssh_authorized_keys', sequenceOf([...login.keys, ...own]));
  return entry;
}

/** The items for `write_files`, if a deferred file would replace the login's keys. A last item then appends them. */
export function filesWith(document: Document, config: Mapping, login: Login | null): readonly unknown[] | null {
  if (login === null) return null;

  const replaces = ({ path, defer, append }: Mapping): boolean =>
    path === authorizedKeysOf(login.user) && isTrue(defer) && !isTrue(append);
  const files = itemsOf(document.get('write_files', true));
  const file = files[listOf(config['write_files']).map(mappingOf).findLastIndex(replaces)];
  if (!isMap(file)) return null;

  const addition = file.clone() as YAMLMap;
  for (const key of ['encoding', 'source']) addition.delete(key);
  addition.set('append', 'true');
  addition.set('content', `\n${login.keys.join('\n')}\n`);
  return [...files, addition];
}
