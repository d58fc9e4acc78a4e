// signing-key.mjs URL FINGERPRINTS FILE: fetches a repository's OpenPGP key, and saves it if its fingerprint is listed.
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';

const [url, fingerprints, file] = process.argv.slice(2);

/** Tag and body of each packet (RFC 4880, 4.2), old and new format; packets of unknown length end the list. */
function* packets(bytes) {
  for (let at = 0; at < bytes.length; ) {
    const head = bytes[at++];
    let length = bytes[at++];
    let tag = head & 0x3f;
    if (head & 0x40) {
      if (length >= 224 && length < 255) return;
      if (length === 255) length = bytes.readUInt32BE((at += 4) - 4);
      else if (length >= 192) length = ((length - 192) << 8) + bytes[at++] + 192;
    } else {
      tag = (head & 0x3c) >> 2;
      const kind = head & 3;
      if (kind === 3) return;
      if (kind > 0) length = Number.parseInt(bytes.toString('hex', at - 1, (at += 2 ** kind - 1)), 16);
    }
    yield { tag, body: bytes.subarray(at, at + length) };
    at += length;
  }
}

function fingerprint(body) {
  const length = Buffer.from([0x99, body.length >> 8, body.length & 255]);
  return createHash('sha1').update(length).update(body).digest('hex').toUpperCase();
}

function fail(why) {
  console.error(`failed to verify Docker's package signing key: ${why}`);
  process.exit(1);
}

const text = await fetch(url, { signal: AbortSignal.timeout(60_000) }).then(
  (response) => (response.ok ? response.text() : fail(`${url} returned status ${response.status}`)),
  (error) => fail(`${url}: ${error.cause?.message ?? error.message}`),
);
const blocks = [...text.matchAll(/-----BEGIN PGP PUBLIC KEY BLOCK-----\r?\n(?:[^\n]+: [^\n]*\n)*\r?\n([A-Za-z0-9+/=\s]+?)(?:\n=[A-Za-z0-9+/]{4})?\r?\n-----END/g)];
const keys = blocks.flatMap((block) => [...packets(Buffer.from(block[1], 'base64'))].filter(({ tag }) => tag === 6));
// Every key in the file would be trusted, so the file must contain only the expected key.
const found = keys.map(({ body }) => fingerprint(body));
if (found.length !== 1 || !fingerprints.split(' ').includes(found[0])) fail(`${url} has fingerprint ${found.join(' ') || 'none'}, expected ${fingerprints}`);
writeFileSync(file, text, { mode: 0o644 });
