/** Realistic configuration: files for the original belt (2016), YAML shorthands, and keys outside their block. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { blocksNamedIn, driverBlocks } from '../../drivers/registry.ts';
import { isBeltError } from '../../src/errors.ts';
import * as yaml from '../../src/config/config-file.ts';
import { driverOptions, resolveSettings } from '../../src/config/settings.ts';
import { unknownVariables, variableName } from '../../src/config/variables.ts';

const blocks = await driverBlocks();

function read(content: string, env: Record<string, string> = {}): unknown {
  try {
    const settings = resolveSettings(
      { flags: {}, env, clusterFile: null, projectFile: { name: '.belt.yaml', content } },
      blocks,
      yaml,
    );
    const block = blocks.find(({ name }) => name === settings.driver)!;
    const options = driverOptions(settings, block);
    return { driver: settings.driver, ...Object.fromEntries(Object.entries(options).filter(([key]) => keys.has(key))) };
  } catch (error) {
    if (!isBeltError(error)) throw error;
    return error.message;
  }
}
const keys = new Set(['token', 'region', 'image', 'ssh_key_fingerprint', 'allow_from', 'regions']);

test.each<[string, string, unknown]>([
  [
    'a file for the original belt (2016): numbers for strings, and no driver',
    'digitalocean:\n  access_token: t\n  region: sgp1\n  image: 18153887\n  ssh_key_fingerprint: 816630\n',
    { driver: 'digitalocean', token: 't', region: 'sgp1', image: '18153887', ssh_key_fingerprint: '816630' },
  ],
  [
    'a file for the original belt (2016) as published, without indentation',
    '---\ndigitalocean:\nregion: sgp1\nimage: 18153887\nssh_user: root\nssh_key_fingerprint: 816630\n',
    { driver: 'digitalocean', region: 'sgp1', image: '18153887', ssh_key_fingerprint: '816630' },
  ],
  [
    'a number with a trailing 0 where a string is expected',
    'digitalocean:\n  image: 20.10 # old\n',
    expect.objectContaining({ image: '20.10' }),
  ],
  [
    'an x- key for shared settings',
    'x-common: &c { region: nyc3 }\ndriver: digitalocean\ndigitalocean:\n  <<: *c\n',
    expect.objectContaining({ region: 'nyc3' }),
  ],
  [
    'errors in a list, each with its line',
    'driver: generic\ngeneric:\n  hosts:\n    - address: 127.0.0.1\n    - address: 999.1.1.1\n      port: 99999\n',
    expect.stringMatching(/\.belt\.yaml:5: generic\.hosts\.1\.address.*\n.*\.belt\.yaml:6: generic\.hosts\.1\.port/),
  ],
  [
    'a variable within a list',
    'driver: digitalocean\nallow_from: [ "${MY_IP}" ]\n',
    expect.stringContaining('allow_from: variables are not expanded'),
  ],
  [
    'a plain address where a list is expected',
    'driver: digitalocean\nallow_from: 203.0.113.7\n',
    expect.objectContaining({ allow_from: ['203.0.113.7'] }),
  ],
  [
    'comma-separated addresses',
    'driver: digitalocean\nallow_from: 203.0.113.7, 198.51.100.0/24\n',
    expect.objectContaining({ allow_from: ['203.0.113.7', '198.51.100.0/24'] }),
  ],
  [
    'an invalid address',
    'allow_from: 999.1.1.1\n',
    expect.stringContaining('.belt.yaml:1: allow_from.0: must be an IPv4 address'),
  ],
  [
    'a key of the driver’s block, which others have too, at the top',
    'driver: ec2\nregions: [us-east-1, eu-west-1]\n',
    expect.objectContaining({ driver: 'ec2' }),
  ],
  [
    'a key that several blocks have, at the top',
    'firewall: false\n',
    '.belt.yaml:1: firewall: ambiguous key: use digitalocean.firewall or ec2.firewall or azure.firewall or openstack.firewall or hetzner.firewall',
  ],
  [
    'two blocks and no driver',
    'digitalocean: { region: sgp1 }\nec2: { region: us-east-1 }\n',
    '.belt.yaml:1: the file configures digitalocean and ec2, but selects no driver. Add a line such as driver: digitalocean',
  ],
  [
    'a merge key',
    'driver: digitalocean\nx: &x { region: nyc3 }\ndigitalocean:\n  <<: *x\n',
    expect.stringContaining('x: unknown key'),
  ],
  [
    'a block that is merged into another',
    'digitalocean: &d { region: nyc3 }\ndriver: digitalocean\nazure:\n  <<: *d\n',
    expect.objectContaining({ region: 'nyc3' }),
  ],
  [
    'an alias of a mapping',
    'x-cloud: &cloud { region: &r nyc3, image: &i 20.10 }\ndriver: digitalocean\ndigitalocean: *cloud\nopen: [80/tcp]\n',
    expect.objectContaining({ region: 'nyc3', image: '20.10' }),
  ],
  [
    'an alias of a scalar',
    'x-image: &i 20.10\ndriver: digitalocean\nimage: *i\n',
    expect.objectContaining({ image: '20.10' }),
  ],
  [
    'a recursive alias',
    'digitalocean: &d { <<: *d }\nopen: &o [*o]\n',
    expect.stringMatching(/:1: <<: must be an alias of a mapping.*\n.*:2: open: invalid YAML: unknown alias/),
  ],
  [
    'text pasted with its Markdown fences',
    '```yaml\ndriver: digitalocean\nopen: [80/tcp]\n```\n',
    '.belt.yaml:1: ``` is a Markdown code fence. Remove this line.',
  ],
  ...['driver:\u00a0generic', 'generic:\n\u00a0 hosts: []', 'driver: generic\u00a0'].map(
    (content): [string, string, unknown] => [
      `a no-break space in ${JSON.stringify(content)}`,
      `# Déjà\u00a0vu\n${content}\n`,
      expect.stringMatching(/^\.belt\.yaml:[23]: .*non-breaking/),
    ],
  ),
  [
    'numbers in quotes within a list',
    'driver: generic\ngeneric:\n  hosts: [{ address: 192.0.2.1, name: "12", port: "2222", memory_mb: "x" }]\n',
    '.belt.yaml:3: generic.hosts.0.memory_mb: must be number, not "x"',
  ],
  [
    'a variable in the file',
    'digitalocean:\n  token: ${DO_TOKEN}\n',
    '.belt.yaml:2: token: variables are not expanded in this file. Remove the key and set $BELT_DIGITALOCEAN_TOKEN instead.',
  ],
])('%s', (_name, content, expected) => {
  expect(read(content)).toEqual(expected);
});

test('a token in the environment alone selects no cloud', () => {
  expect(read('', { DIGITALOCEAN_ACCESS_TOKEN: 't' })).toEqual(expect.objectContaining({ driver: 'local' }));
});

test('an environment variable loads the options of its own driver only', async () => {
  const found = async (name: string): Promise<string> =>
    (await blocksNamedIn({ [name]: 'x' })).map((one) => one.name).join();
  for (const { name, schema, environment } of blocks)
    for (const variable of [
      ...Object.keys(schema.entries).map((key) => variableName(key, name)),
      ...Object.values(environment).flat(),
    ])
      expect([variable, await found(variable)]).toEqual([variable, name]);
  expect(await blocksNamedIn({ PATH: '', OSTYPE: '', BELT_CLUSTER: 'x', BELT_REGION: 'x' })).toEqual([]);
});

test('reports unknown variables with a suggestion', () => {
  expect(
    unknownVariables(
      {
        BELT_REGON: 'x',
        BELT_REGION: 'x',
        BELT_EC2_REGIONS: 'x',
        BELT_TEST_RESULTS: 'x',
        BELT_BACKUP_CA_BUNDLE: 'x',
        PATH: '',
      },
      blocks,
    ),
  ).toEqual(['BELT_REGON (did you mean BELT_REGION?)']);
});

test('reads the OpenStack configuration in templates/clusters', () => {
  const content = readFileSync(new URL('../../templates/clusters/openstack.yml', import.meta.url), 'utf8');
  expect(read(content)).toMatchObject({ driver: 'openstack', image: 'debian-13' });
});

test('accepts quoted numbers and booleans', () => {
  const content = 'concurrency: "4"\nprotected: "true"\n';
  const sources = { flags: {}, env: {}, clusterFile: null, projectFile: { name: '.belt.yaml', content } };
  const { top } = resolveSettings(sources, blocks, yaml);
  expect([top.concurrency?.value, top.protected?.value]).toEqual([4, true]);
});

test('limits the errors for a non-configuration file to one screen, without duplicates', () => {
  const output = String(read('Copy this: to use it: as it is\n'.repeat(50))).split('\n');
  expect([output.length <= 22, new Set(output).size, output.at(-1)]).toEqual([
    true,
    output.length,
    expect.stringMatching(/^ {2}and \d+ more$/),
  ]);
});
