// Prints the term and index of the last entry in Docker's Raft log. Argument: the swarm directory.
// Docker reports neither. Its write-ahead log has etcd's format, in which only the entries' content is encrypted.
import { fstatSync, openSync, readdirSync, readSync } from 'node:fs';

const RECORD = { entry: 2, snapshot: 5 };
/** The numbers precede the content, so this much of a record is enough. */
const HEAD_BYTES = 96;

/** The fields of a protocol buffer by their numbers, up to its first string of bytes. */
function fieldsOf(bytes) {
  let at = 0;
  const varint = () => {
    let value = 0;
    for (let scale = 1; at < bytes.length; scale *= 128) {
      value += (bytes[at] & 127) * scale;
      if (bytes[at++] < 128) break;
    }
    return value;
  };

  const fields = {};
  while (at < bytes.length) {
    const tag = varint();
    const value = varint();
    if ((tag & 7) !== 0) return { ...fields, content: bytes.subarray(at, at + value) };
    fields[tag >> 3] = value;
  }
  return fields;
}

/** Each record follows its length in eight bytes, and is padded to a multiple of eight. Zeros end the file. */
function* recordsOf(name) {
  const file = openSync(name, 'r');
  const { size } = fstatSync(file);
  const head = Buffer.alloc(HEAD_BYTES);
  for (let at = 0; readSync(file, head, 0, HEAD_BYTES, at) > 8; ) {
    const length = head.readUIntLE(0, 6);
    at += 8 + length + (head[7] & 7);
    if (length === 0 || at > size) return;
    yield fieldsOf(head.subarray(8, 8 + length));
  }
}

const folder = `${process.argv.at(-1)}/raft/wal-v3-encrypted`;
const files = readdirSync(folder).filter((name) => name.endsWith('.wal'));
let last = { term: 0, index: 0 };
// The newest file may have no entry yet.
for (const name of files.sort().slice(-2)) {
  for (const { 1: type, content = Buffer.of() } of recordsOf(`${folder}/${name}`)) {
    const fields = fieldsOf(content);
    if (type === RECORD.entry) last = { term: fields[2], index: fields[3] };
    if (type === RECORD.snapshot && fields[1] > last.index) last = { term: fields[2], index: fields[1] };
  }
}
process.stdout.write(`${last.term} ${last.index}\n`);
