/** Which steps a machine needs. */
import { describe, expect, test } from 'vitest';

import type { Facts } from '../../../src/bootstrap/facts.ts';
import { STEPS } from '../../../src/bootstrap/steps/index.ts';
import type { DesiredState } from '../../../src/bootstrap/desired-state.ts';
import { hostFacts } from '../host-lines.ts';
import { certificate, ready, wanted } from '../ready-machine.ts';

const bare: Facts = {
  ...ready,
  hostname: 'localhost',
  host: hostFacts().host,
  runtime: null,
  files: new Map(),
  certificate: null,
  roots: null,
  hasKey: false,
  running: false,
};
const planned = (facts: Facts, desired: DesiredState = wanted): string =>
  STEPS.filter((step) => step.check(facts, desired) !== null)
    .map(({ id }) => id)
    .join(' ');

describe('steps', () => {
  test.each<[string, Partial<Facts>, Partial<DesiredState>, string]>([
    ['up to date', {}, {}, ''],
    ['bare', bare, {}, 'runtime hostname kernel engine-config engine agent configuration service certificate'],
    ['another runtime', { runtime: { sha256: '0'.repeat(64) } }, {}, 'runtime start'],
    [
      'another agent',
      { files: new Map([...ready.files, ['/opt/belt/belt-agent.mjs', '0'.repeat(64)]]) },
      {},
      'agent start',
    ],
    ['another name', { hostname: 'x' }, {}, 'hostname'],
    ['another name, of a host that belt did not create', { hostname: 'x' }, { hostname: null }, ''],
    ['a copy of another', {}, { forgets: 'node9' }, 'identity certificate'],
    ['engine: none', { host: bare.host }, { engine: { kind: 'none', version: '', installUrl: '' } }, ''],
    ['an outbound proxy', {}, { engine: { ...wanted.engine, proxy: 'http://10.0.0.2:3128' } }, 'proxy'],
    [
      'a proxy that is no longer set',
      { files: new Map([...ready.files, ['/etc/systemd/system/docker.service.d/belt-proxy.conf', '0'.repeat(64)]]) },
      {},
      'proxy',
    ],
    [
      'a proxy, and engine: none',
      {},
      { engine: { kind: 'none', version: '', installUrl: '', proxy: 'http://10.0.0.2:3128' } },
      '',
    ],
    ['an unfinished hostname', { unfinished: ['hostname'] }, {}, 'hostname'],
    ['an unfinished unit', { unfinished: ['service'] }, {}, 'service start'],
    ['an unfinished removal of the proxy', { unfinished: ['proxy'] }, {}, 'proxy'],
    ['an unfinished mesh that is no longer wanted', { unfinished: ['mesh'] }, {}, ''],
    ['not running', { running: false }, {}, 'start'],
    ['replaced under a running agent', { outdated: ['opt/belt/belt-agent.mjs'] }, {}, 'start'],
    ['due for renewal', { certificate: certificate('machine', 25) }, {}, 'certificate'],
    ['expired and not running', { certificate: certificate('worker', 31), running: false }, {}, 'certificate start'],
    ['asked to renew', {}, { renew: true }, 'certificate'],
    [
      'a machine of the local driver',
      {
        service: 'start',
        hostname: null,
        host: null,
        files: new Map([...ready.files, ['/etc/belt/start', wanted.start.sha256]]),
      },
      {},
      '',
    ],
  ])('%s', (_name, facts, desired, steps) => {
    expect(planned({ ...ready, ...facts }, { ...wanted, ...desired })).toBe(steps);
  });
});
