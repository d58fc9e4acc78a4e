/** The operators' files, in memory. Paths outside `ROOT` still reach the real file system. */
import fs from 'node:fs';
import path from 'node:path';

export const ROOT = '/belt-simulator';

/** Path → `{ text, inode }`. The text of a directory is null. Entries never change, so a copy of the map is a snapshot. */
export const files = new Map();
let inodes = 0;

export function writeFile(file, content) {
  if (file !== ROOT && !files.has(path.dirname(file))) writeFile(path.dirname(file), null);
  files.set(file, { text: content === null ? null : Buffer.from(content).toString(), inode: ++inodes });
}

function fail(code, file) {
  throw Object.assign(new Error(`${code}: ${file}`), { code, path: file });
}

const entry = (file) => files.get(file) ?? fail('ENOENT', file);
const inside = (folder) => [...files.keys()].filter((file) => file.startsWith(`${folder}/`));
const uid = process.getuid();

function stat(file, options) {
  if (options?.throwIfNoEntry === false && !files.has(file)) return undefined;
  const { text, inode } = entry(file);
  const kind = { isFile: () => text !== null, isDirectory: () => text === null, isSymbolicLink: () => false };
  return { ...kind, ino: inode, uid, size: text?.length ?? 0, mode: text === null ? 0o40700 : 0o100600, mtimeMs: 0 };
}

const IN_MEMORY = {
  existsSync: (file) => files.has(file),
  accessSync: (file) => void entry(file),
  chmodSync: (file) => void entry(file),
  statSync: stat,
  lstatSync: stat,
  realpathSync: (file) => entry(file) && file,
  readFileSync: (file, encoding) => (encoding ? entry(file).text : Buffer.from(entry(file).text)),
  writeFileSync: writeFile,
  appendFileSync: (file, text) => writeFile(file, (files.get(file)?.text ?? '') + text),
  mkdtempSync: (prefix) => {
    const folder = prefix + inodes;
    writeFile(folder, null);
    return folder;
  },
  mkdirSync: (folder) => void (files.has(folder) || writeFile(folder, null)),
  readdirSync: (folder, options) =>
    entry(folder) &&
    inside(folder)
      .filter((file) => !file.includes('/', folder.length + 1))
      .map((file) => (options?.withFileTypes ? { name: path.basename(file), ...stat(file) } : path.basename(file))),
  linkSync: (from, to) => (files.has(to) ? fail('EEXIST', to) : files.set(to, entry(from))),
  renameSync: (from, to) => {
    for (const one of [from, ...(entry(from).text === null ? inside(from) : [])])
      files.set(to + one.slice(from.length), entry(one)).delete(one);
  },
  rmSync: (file, options) => {
    for (const one of [file, ...(options?.recursive ? inside(file) : [])]) files.delete(one);
  },
};

export function installFiles() {
  for (const [name, simulated] of Object.entries(IN_MEMORY)) {
    const real = fs[name];
    const route = (file, ...rest) =>
      (typeof file === 'string' && file.startsWith(ROOT) ? simulated : real)(file, ...rest);
    fs[name] = Object.assign(route, real);
  }
}
