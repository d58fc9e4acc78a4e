/** From Docker 29.10 on, a list of insecure registries must name the loopback address of the image store. */
import { expect, test } from 'vitest';

import { evaluateConfig } from '../../src/bootstrap/evaluate-config.ts';
import { skippedConfigKeys } from '../../src/bootstrap/preflight.ts';
import { DOCKER_IO, hostFacts } from './host-lines.ts';

const KEY = 'insecure-registries';
const LAN = 'registry.lan:5000';
const LOOPBACK = ['127.0.0.0/8', '::1/128'];
const POOLS = { 'default-address-pools': [{ base: '10.200.0.0/16', size: 24 }] };

function hostWith(version, config, managed = {}) {
  const { host } = hostFacts(DOCKER_IO);
  return { ...host, engine: { ...host.engine, version, config, managed } };
}
const spec = (config) => ({ kind: 'docker', version: '', installUrl: '', config });

function evaluate(host, wanted) {
  const verdict = evaluateConfig(host, spec(wanted), [], false);
  return { ...verdict, config: verdict.text && JSON.parse(verdict.text) };
}

test.each([
  ['a list in engine_config', {}, { [KEY]: [LAN] }, [LAN, ...LOOPBACK]],
  ['the empty list of belt 0.9.0', { [KEY]: [] }, undefined, LOOPBACK],
  ['the list of an adopted server', { [KEY]: [LAN] }, undefined, [LAN, ...LOOPBACK]],
])('adds the loopback registries to %s, once', (_, current, wanted, list) => {
  const { config, method, managed } = evaluate(hostWith('29.10.2', current), wanted);
  expect([method, config[KEY]]).toEqual(['reload', list]);
  expect(evaluate(hostWith('29.10.2', config, managed), wanted).do).toBe('keep');
});

test.each([[{}], [{ [KEY]: ['127.0.0.1:2374'] }]])('keeps %j, which admits the store', (current) => {
  expect(evaluate(hostWith('29.10.2', current)).do).toBe('keep');
});

test.each([
  ['this release', [LAN, ...LOOPBACK]],
  ['belt 0.9.0', [LAN]],
])('a removed list that %s wrote returns to Docker’s default', (_, list) => {
  const { managed } = evaluate(hostWith('29.10.2', {}), { [KEY]: [LAN] });
  expect(evaluate(hostWith('29.10.2', { [KEY]: list }, managed), {}).config).toEqual({ [KEY]: LOOPBACK });
});

test('repairs the file of an older engine without a reload, which would corrupt its address pools', () => {
  expect(evaluate(hostWith('28.5.2', { ...POOLS, [KEY]: [] }))).toMatchObject({
    method: 'start',
    config: { ...POOLS, [KEY]: LOOPBACK },
  });
});

test('repairs the list while another key awaits a restart, and still reports that key', () => {
  const host = hostWith('29.10.2', { [KEY]: [] });
  const wanted = { 'log-driver': 'local' };

  expect(evaluate(host, wanted).config).toEqual({ [KEY]: LOOPBACK });
  expect(skippedConfigKeys({ host }, { engine: spec(wanted), asRoot: [], mayRestart: false })).toContain('log-driver');
});
