/** The daemon.json keys allowed in `engine_config`. They are validated before Docker Engine reads them. */
import * as v from 'valibot';

import { hasEffect } from '../machines/option-effects.ts';
import { parseCidr } from '../net/cidr.ts';

const Identifier = v.pipe(v.string(), v.regex(/^[a-z][a-z0-9./_-]{0,62}$/, 'must be a name such as local'));
const Block = v.pipe(
  v.string(),
  v.check((text) => parseCidr(text) !== null && text.includes('/'), 'must be a network such as 172.30.0.0/16'),
);
const list = <S extends v.GenericSchema>(item: S) => v.optional(v.pipe(v.array(item), v.maxLength(100)));

const Keys = v.strictObject(
  {
    'registry-mirrors': list(
      v.pipe(v.string(), v.regex(/^https?:\/\/[^\s/'"]+\/?$/, 'must be a URL such as https://mirror.example')),
    ),
    'insecure-registries': list(
      v.pipe(v.string(), v.regex(/^[A-Za-z0-9.-]+(:\d{1,5}|\/\d{1,2})?$/, 'must be a host such as registry.lan:5000')),
    ),
    'log-driver': v.optional(Identifier),
    'log-opts': v.optional(v.record(Identifier, v.pipe(v.union([v.string(), v.number()]), v.transform(String)))),
    'data-root': v.optional(
      v.pipe(v.string(), v.regex(/^\/[A-Za-z0-9._/-]{1,200}$/, 'must be an absolute path such as /data/docker')),
    ),
    'storage-driver': v.optional(Identifier),
    labels: list(v.pipe(v.string(), v.regex(/^[^\s=]+=[^\n]*$/, 'must be KEY=VALUE'))),
    'default-address-pools': list(
      v.strictObject({ base: Block, size: v.pipe(v.number(), v.integer(), v.minValue(8), v.maxValue(29)) }),
    ),
    bip: v.optional(Block),
    dns: list(v.pipe(v.string(), v.ip('must be an address such as 9.9.9.9'))),
    mtu: v.optional(v.pipe(v.number(), v.integer(), v.minValue(576), v.maxValue(9_000))),
    'max-concurrent-downloads': v.optional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(100))),
    'live-restore': v.optional(v.literal(false, 'must be false, because swarm mode does not support it')),
    debug: v.optional(v.boolean()),
  },
  ({ expected, received }) =>
    expected === 'never'
      ? `${received} is not supported here. Set it in /etc/docker/daemon.json on the machines.`
      : 'must be a mapping of daemon.json keys',
);

/** Overrides for a machine's daemon.json. The host's other keys are preserved. */
export const EngineConfig = v.pipe(
  Keys,
  hasEffect({
    first: 'tell',
    does: 'configures Docker Engine on the machines with',
    show: (value) => JSON.stringify(value),
  }),
);
