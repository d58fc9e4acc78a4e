/** Parsing the facts that a machine reports. */
import { describe, expect, test } from 'vitest';

import { parseFacts } from '../../src/bootstrap/facts.ts';

describe('facts', () => {
  const lines = [
    'root ',
    'arch x86_64',
    'os ID=debian',
    'os VERSION_ID="12"',
    'service systemd',
    'hostname node1',
    `file ${'1'.repeat(64)} /opt/belt/belt-agent.mjs`,
    'key there',
    'running 12',
  ];
  test('are parsed', () => {
    expect(parseFacts('node1', lines)).toEqual({
      root: '',
      preparationError: null,
      preparationNotes: [],
      arch: 'x86_64',
      aheadMs: null,
      service: 'systemd',
      hostname: 'node1',
      host: expect.objectContaining({ family: ['debian'], packager: null }),
      runtime: null,
      runtimeMajor: null,
      agentVersion: null,
      lacksLibatomic: false,
      files: new Map([['/opt/belt/belt-agent.mjs', '1'.repeat(64)]]),
      unfinished: [],
      certificate: null,
      roots: null,
      hasKey: true,
      hasMeshTools: false,
      hasNfsClient: false,
      hasZstd: false,
      agentOf: null,
      running: true,
      outdated: [],
    });
  });
  test.each(['', 'garbage', '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n'])(
    'treat a certificate truncated by a power failure as missing: %j',
    (pem) => {
      expect(
        parseFacts('node1', [...lines, `certificate ${Buffer.from(pem).toString('base64')}`]).certificate,
      ).toBeNull();
    },
  );
  test.each([
    ['no architecture', lines.filter((line) => !line.startsWith('arch')), /arch is ''/],
    [
      'an invalid architecture',
      [...lines.filter((line) => !line.startsWith('arch')), 'arch $(reboot)'],
      /arch is '\$\(reboot\)'/,
    ],
    ['an overlong line', [...lines, `x ${'y'.repeat(70_000)}`], /too long/],
  ])('%s', (_name, given, why) => {
    expect(() => parseFacts('node1', given)).toThrow(why);
  });
});
