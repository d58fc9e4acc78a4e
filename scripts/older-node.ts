/** Polyfills for Node.js 20. The build prepends them to all published code. */
import fs from 'node:fs';
import path from 'node:path';

Map.groupBy ??= <Key, Item>(items: Iterable<Item>, keyOf: (item: Item, at: number) => Key): Map<Key, Item[]> => {
  const groups = new Map<Key, Item[]>();
  let at = 0;
  for (const item of items) {
    const key = keyOf(item, at++);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
};

Promise.withResolvers ??= <Value>(): PromiseWithResolvers<Value> => {
  const resolvers = {} as PromiseWithResolvers<Value>;
  resolvers.promise = new Promise<Value>((resolve, reject) => Object.assign(resolvers, { resolve, reject }));
  return resolvers;
};

/** Supports only what OpenSSH's `Include` directive needs: `*` and `?` in an absolute path. */
const glob = (pattern: string): string[] =>
  pattern.split('/').reduce<string[]>(
    (folders, part) =>
      folders.flatMap((folder) => {
        if (!/[*?]/.test(part)) return fs.existsSync(path.join(folder, part)) ? [path.join(folder, part)] : [];
        const matcher = new RegExp(
          `^${part
            .replace(/[.+^${}()|[\]\\]/g, '\\$&')
            .replaceAll('*', '.*')
            .replaceAll('?', '.')}$`,
        );
        const names = fs.statSync(folder).isDirectory() ? fs.readdirSync(folder) : [];
        return names
          .filter((name) => matcher.test(name) && !name.startsWith('.'))
          .map((name) => path.join(folder, name));
      }),
    ['/'],
  );
fs.globSync ??= glob as typeof fs.globSync;

// On newer versions, loading `node:crypto` only for this check would add a tenth to the startup time.
if (Number.parseInt(process.versions.node, 10) < 23) {
  const { X509Certificate } = process.getBuiltinModule('node:crypto');
  for (const [date, text] of [
    ['validFromDate', 'validFrom'],
    ['validToDate', 'validTo'],
  ] as const)
    if (!(date in X509Certificate.prototype))
      Object.defineProperty(X509Certificate.prototype, date, {
        get(this: { readonly [name in typeof text]: string }) {
          return new Date(this[text]);
        },
      });
}
