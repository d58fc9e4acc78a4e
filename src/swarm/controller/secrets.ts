/** The controller's keys, credentials and scripts. They are one encrypted file on each manager. */
import { gunzipSync, gzipSync } from 'node:zlib';

import * as v from 'valibot';

import { createSealer, type Sealer } from '../../swarm-agent/store/sealer.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';

const Secrets = v.object({
  cluster: v.string(),
  /** The controller's environment variables. */
  env: v.record(v.string(), v.string()),
  /** Base64 content by path in the controller's project directory. */
  files: v.record(v.pipe(v.string(), v.regex(/^(?!.*\.\.)[\w.][\w./-]*$/)), v.string()),
  /** The value of `--hook`. */
  hook: v.nullable(v.string()),
});
export type ControllerSecrets = v.InferOutput<typeof Secrets>;

const PURPOSE = 'controller';
const sealerOf = (key: string): Sealer => createSealer(Buffer.from(key, 'hex'));

/** `key` is what `control key` prints on any manager. It is derived from the key that only managers have. */
export function encryptSecrets(secrets: ControllerSecrets, key: string): string {
  return sealerOf(key).seal(PURPOSE, gzipSync(JSON.stringify(secrets)).toString('base64'));
}

/** Throws `failed` if the text was modified or belongs to another key, and `state_newer`. */
export function decryptSecrets(text: string, key: string): ControllerSecrets {
  const packed = sealerOf(key).open(PURPOSE, text.trim() as ReturnType<Sealer['seal']>);
  const secrets: unknown = JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
  refuseNewerFormat(secrets, 1, "The controller's secrets file");
  return v.parse(Secrets, secrets);
}
