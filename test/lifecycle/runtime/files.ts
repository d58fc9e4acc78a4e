/** The operators' files, in memory. Paths outside `ROOT` still reach the real file system. */
import fs from 'node:fs';
import path from 'node:path';
import { Readable, Writable } from 'node:stream';

import { processes } from './clock.ts';

export const ROOT = '/belt-simulator';

/** Path → `{ text, inode }`. The text of a directory is null. Entries never change, so a copy of the map is a snapshot. */
export const files = new Map();
let inodes = 0;

export function writeFile(file, content) {
  if (file !== ROOT && !files.has(path.dirname(file))) writeFile(path.dirname(file), null);
  const bytes = content instanceof Uint8Array ? Buffer.from(content) : undefined;
  files.set(file, { text: bytes?.toString() ?? content, bytes, inode: ++inodes });
}

function fail(code, file) {
  throw Object.assign(new Error(`${code}: ${file}`), { code, path: file });
}

const entry = (file) => files.get(file) ?? fail('ENOENT', file);
const inside = (folder) => [...files.keys()].filter((file) => file.startsWith(`${folder}/`));
const uid = process.getuid();

function stat(file, options) {
  if (options?.throwIfNoEntry === false && !files.has(file)) return undefined;
  const { text, bytes, inode } = entry(file);
  const kind = { isFile: () => text !== null, isDirectory: () => text === null, isSymbolicLink: () => false };
  return {
    ...kind,
    ino: inode,
    uid,
    size: (bytes ?? text)?.length ?? 0,
    mode: text === null ? 0o40700 : 0o100600,
    mtimeMs: 0,
  };
}

/** A descriptor is the file's path, and a read returns the whole file. */
const unread = new Set();

function open(file, flags = 'r') {
  if (flags === 'wx' && files.has(file)) fail('EEXIST', file);
  if (/^w/.test(flags)) writeFile(file, '');
  else unread.add(entry(file) && file);
  return file;
}

async function openHandle(file, flags) {
  open(file, flags);
  const nothing = async () => undefined;
  return { chmod: nothing, sync: nothing, close: nothing, writeFile: async (content) => writeFile(file, content) };
}

function createWriteStream(file) {
  const chunks = [];
  return new Writable({
    write: (chunk, _encoding, done) => chunks.push(chunk) && done(),
    final: (done) => done(writeFile(file, Buffer.concat(chunks))),
  });
}

/** What locks and leases read to find out whether their holder still runs. Each operator has a computer. */
function readProc(file) {
  const { operator, isRunning } = processes.getStore();
  if (file.endsWith('/boot_id')) return operator;
  return isRunning(Number(file.split('/')[2])) ? `(belt) R${' 1'.repeat(20)}` : fail('ENOENT', file);
}

const IN_MEMORY = {
  openSync: open,
  readSync: (file, buffer, offset) => (unread.delete(file) ? IN_MEMORY.readFileSync(file).copy(buffer, offset) : 0),
  closeSync: (file) => void unread.delete(file),
  fchmodSync: () => undefined,
  fsyncSync: () => undefined,
  existsSync: (file) => files.has(file),
  accessSync: (file) => void entry(file),
  chmodSync: (file) => void entry(file),
  statSync: stat,
  lstatSync: stat,
  realpathSync: (file) => entry(file) && file,
  readFileSync: (file, encoding) => (encoding ? entry(file).text : Buffer.from(entry(file).bytes ?? entry(file).text)),
  createReadStream: (file, { start = 0, end = Number.POSITIVE_INFINITY }) =>
    Readable.from([IN_MEMORY.readFileSync(file).subarray(start, end + 1)]),
  createWriteStream,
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

function route(module, name, simulated, prefix = ROOT) {
  const real = module[name];
  const routed = (file, ...rest) =>
    (typeof file === 'string' && file.startsWith(prefix) ? simulated : real)(file, ...rest);
  module[name] = Object.assign(routed, real);
}

export function installFiles() {
  for (const [name, simulated] of Object.entries(IN_MEMORY)) route(fs, name, simulated);
  for (const name of ['link', 'mkdir', 'readFile', 'readdir', 'rename', 'rm', 'stat', 'writeFile'])
    route(fs.promises, name, async (...args) => IN_MEMORY[`${name}Sync`](...args));
  route(fs.promises, 'open', openHandle);
  route(fs, 'readFileSync', readProc, '/proc/');
  route(fs, 'existsSync', () => true, '/proc/');
  route(fs, 'readlinkSync', () => 'pid:[1]', '/proc/');
}
