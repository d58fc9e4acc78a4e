/**
 * Applies user data to a container. cloud-init would add Python to the image and seconds to every boot, so the driver
 * translates the most common keys into a shell script. Pure.
 */
import * as v from 'valibot';

import { BeltError } from '../../src/errors.ts';
import { renderShell } from '../../src/files/template.ts';
import { readYaml } from '../../src/input/yaml.ts';
import { quoteCommand, quoteWord } from '../../src/quote.ts';
import type { Boot } from './machine.ts';

/** Every scalar is read as text, so a key without a value has an empty one. */
const listOf = <Item extends v.GenericSchema>(item: Item) =>
  v.pipe(
    v.optional(v.unknown(), []),
    v.transform((value) => (value === null || /^(|~|null)$/.test(String(value)) ? [] : value)),
    v.array(item),
  );
const Flag = v.pipe(
  v.optional(v.string(), ''),
  v.transform((text) => /^(true|yes|on)$/i.test(text)),
);
const Words = v.union([v.string(), v.array(v.string())]);

const File = v.object({
  path: v.string(),
  content: v.optional(v.string(), ''),
  encoding: v.optional(v.string(), ''),
  permissions: v.optional(v.string(), '0644'),
  owner: v.optional(v.string(), 'root:root'),
  append: Flag,
  defer: Flag,
});

const CloudConfig = v.object({
  ssh_keys: v.optional(v.object({ ed25519_private: v.string(), ed25519_public: v.string() })),
  ssh_authorized_keys: listOf(v.string()),
  bootcmd: listOf(Words),
  write_files: listOf(File),
  packages: listOf(Words),
  runcmd: listOf(Words),
});

/** belt's own user data sets `ssh_deletekeys`, and `packages` implies `package_update`. */
const KNOWN_KEYS = [...Object.keys(CloudConfig.entries), 'ssh_deletekeys', 'package_update'];

const mappingOf = (userData: string): object => readYaml(userData, 'failsafe').document?.toJS() ?? {};

function parse(mapping: object): v.InferOutput<typeof CloudConfig> {
  const result = v.safeParse(CloudConfig, mapping);
  if (result.success) return result.output;

  throw new BeltError('config', `cloud_init: invalid value for ${v.getDotPath(result.issues[0])}`, {
    hint: { rerun: true, text: 'Correct the file, and rerun the command.' },
  });
}

/** Lists the keys of the user data that have no effect on this driver. Throws `config` if another one is invalid. */
export function ignoredKeys(userData: string): string[] {
  const mapping = mappingOf(userData);
  parse(mapping);
  return Object.keys(mapping).filter((key) => !KNOWN_KEYS.includes(key));
}

const commandLines = (commands: readonly (string | string[])[]): string =>
  commands.map((command) => `${typeof command === 'string' ? command : quoteCommand(command)}\n`).join('');

function writeFile({ path, content, encoding, permissions, owner, append }: v.InferOutput<typeof File>): string {
  const file = quoteWord(path);
  const pipeline = [quoteCommand(['printf', '%s', content])];
  if (/b64|base64/i.test(encoding)) pipeline.push('base64 -di');
  if (/^gz/i.test(encoding)) pipeline.push('base64 -di', 'gunzip');

  return commandLines([
    'set -e',
    `mkdir -p "$(dirname ${file})"`,
    `${[...new Set(pipeline)].join(' | ')} ${append ? '>>' : '>'}${file}`,
    ['chown', owner, path],
    ['chmod', permissions.replace(/^0o/, ''), path],
  ]);
}

function installPackages(packages: readonly (string | string[])[]): string {
  if (packages.length === 0) return '';

  const names = quoteCommand(packages.map((one) => [one].flat().join('=')));
  return `apt-get update -q\nDEBIAN_FRONTEND=noninteractive apt-get install -qy ${names}\n`;
}

/** As in cloud-init, an `exit` only ends its own module, and a module fails if its last command does. */
const runModule = (name: string, script: string): string =>
  script === '' ? '' : `(\n${script}) >>/var/log/cloud-init-output.log 2>&1\n[ $? = 0 ] || failed ${name}\n`;

/** `instance` differs from that of any machine whose snapshot this one boots from. Throws `config`. */
export function translateUserData(userData: string, instance: string): Boot {
  const config = parse(mappingOf(userData));
  const files = Map.groupBy(config.write_files, ({ defer }) => (defer ? 'late' : 'early'));
  const write = (when: 'early' | 'late'): string => (files.get(when) ?? []).map(writeFile).join('');

  const script = renderShell('machine-image/user-data.sh', {
    instance,
    private_key: config.ssh_keys?.ed25519_private ?? '',
    public_key: config.ssh_keys?.ed25519_public ?? '',
    every_boot: runModule('bootcmd', commandLines(config.bootcmd)),
    first_boot: runModule('write_files', write('early')),
    last_stage:
      runModule('package_update_upgrade_install', installPackages(config.packages)) +
      runModule('write_files_deferred', write('late')) +
      runModule('scripts_user', commandLines(config.runcmd)),
    keys: commandLines(Object.keys(config).map((key) => `${key}:`)),
  });
  return { script, authorizedKeys: config.ssh_authorized_keys };
}
