/** A new credential fails these tests until src/input/secret-kinds.ts declares it. */
import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { driverBlocks } from '../../drivers/registry.ts';
import { CLASSES } from '../../src/config/classes.ts';
import { CLUSTER_KEYS } from '../../src/config/cluster-file.ts';
import { variableName } from '../../src/config/variables.ts';
import { keyKinds } from '../../src/input/secret-kinds.ts';
import { everyValueOf, isSecretKey, redact, secretsIn } from '../../src/input/secrets.ts';
import { kindOfName } from '../../src/planning/images/key-files.ts';

const VALUE = 'a-value-that-is-long-enough';
const undeclared = (names) => [...new Set(names)].filter((name) => secretsIn({ [name]: VALUE }).length === 0);
const sources = globSync('{src,drivers}/**/*.ts').map((file) => readFileSync(file, 'utf8'));

test('every variable in the sources that is named like a secret is declared', () => {
  const quoted = /['$]([A-Z]+_[A-Z_]*(?:TOKEN|SECRET|PASSWORD|PASSPHRASE|KEY|INVITATION|WEBHOOK|HEARTBEAT))\b/g;
  const names = sources.flatMap((text) => [...text.matchAll(quoted)].map(([, name]) => name));

  expect(names).toContain('CLOUDFLARE_API_TOKEN');
  expect(undeclared(names)).toEqual([]);
});

test("every variable of a driver's secret is declared", async () => {
  const names = (await driverBlocks()).flatMap(({ name, schema, environment }) =>
    Object.keys(schema.entries)
      .filter((key) => isSecretKey(key) && !/_(id|name)$/.test(key))
      .flatMap((key) => [variableName(key, name), ...(environment[key] ?? [])]),
  );

  expect(names).toContain('HCLOUD_TOKEN');
  expect(undeclared(names)).toEqual([]);
});

test("every credential in a cluster's folder is declared, unless it is public or a folder of such files", () => {
  const credentials = Object.keys(CLASSES.files).filter((name) => CLASSES.files[name] === 'credential');
  const others = credentials.filter((name) => kindOfName(name) === null && !/\.(crt|pub)$/.test(name));
  expect(others).toEqual(['retired-cas.json', 'docker', 'before-import']);
});

test('every key of the cluster file that is named like a secret is declared', () => {
  const entriesOf = (schema) =>
    schema.wrapped ? entriesOf(schema.wrapped) : (schema.entries ?? Object.assign({}, ...optionsOf(schema)));
  const optionsOf = (schema) => (schema.type === 'lazy' ? [schema.getter({})] : (schema.options ?? [])).map(entriesOf);
  const keys = Object.entries(CLUSTER_KEYS).flatMap(([section, schema]) =>
    Object.keys(entriesOf(schema))
      .filter((key) => isSecretKey(key) || /(^|_)key$/.test(key))
      .map((key) => `${section}.${key}`),
  );

  expect(keys).toEqual(keyKinds().flatMap(([, { setting }]) => setting?.join('.') ?? []));
});

test('every portable secret is remembered somewhere', () => {
  const portable = keyKinds().flatMap(([kind, { isPortable }]) => (isPortable ? kind : []));
  const remembered = sources.flatMap((text) =>
    [...text.matchAll(/rememberSecret\(ws, '(\w+)'/g)].map(([, kind]) => kind),
  );
  expect(new Set(remembered)).toEqual(new Set(portable));
});

test.each([
  ['redis://:hunter2@db:6379', 'redis://:[redacted]@db:6379'],
  ['postgres://app:hun@ter2@db/app', 'postgres://app:[redacted]@db/app'],
  ['smtp://me@example.com:hunter2@mail', 'smtp://me@example.com:[redacted]@mail'],
  [`BELT_INVITATION=${'ab'.repeat(24)} sh`, 'BELT_INVITATION=[redacted] sh'],
  [`belt swarm invite --revoke ${'ab'.repeat(24)}`, 'belt swarm invite --revoke [redacted]'],
  ['ssh://admin@host:22 and https://registry:5000/app@sha256:ab', null],
  ['belt swarm invite --revoke 7c1e44b0', null],
])('redacts %s', (text, expected) => expect(redact(text)).toBe(expected ?? text));

test("a script's variable is redacted as a whole and in parts", () => {
  const secrets = everyValueOf({ DNS_KEY: `hmac-sha256:belt:${VALUE}`, PIN: '4711' });
  expect(redact(`+ key hmac-sha256:belt:${VALUE} ${VALUE} 4711`, secrets)).toBe(`+ key${' [redacted]'.repeat(3)}`);
});
