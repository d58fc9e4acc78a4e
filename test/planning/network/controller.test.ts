/** The firewall rules for a controller on the managers. */
import { expect, test } from 'vitest';

import { DEFAULT_RULES, rulesOf } from '../../../src/planning/network/rules.ts';

const place = (name, network, at, isPublic = true) => ({
  ...{ name, network, driver: 'ec2', region: network, hostName: null, hasEngine: true },
  role: name.startsWith('mg') ? ('manager' as const) : ('worker' as const),
  publicIpv4: isPublic ? `203.0.113.${at}` : null,
  privateIpv4: `10.0.0.${at}`,
});
const added = (network, places) => {
  const [before, after] = [false, true].map((controller) =>
    rulesOf(network, places, { ...DEFAULT_RULES, controller }, []).map(
      ({ to, first, sources }) => `${to} ${first} ${sources.map((one) => ('cidr' in one ? one.cidr : one.kind))}`,
    ),
  );
  return after?.filter((rule) => !before?.includes(rule));
};
const on = (sources) => [22, 2378, 2376].map((port) => `members ${port} ${sources}`);

test("every network admits the managers' public addresses, and no worker", () => {
  const places = [place('mg0', 'a', 1), place('mg1', 'b', 2), place('web1', 'a', 3), place('web2', 'c', 4)];
  for (const network of ['a', 'c']) expect(added(network, places)).toEqual(on('203.0.113.1/32,203.0.113.2/32'));
});

test("machines without a public address admit the managers' private addresses", () => {
  expect(added('a', [place('mg0', 'a', 1, false), place('web1', 'a', 2, false)])).toEqual(on('10.0.0.1/32'));
});

test('without a controller, the workers of a mesh admit the managers of other networks to their agents', () => {
  const places = [place('mg0', 'a', 1), place('mg1', 'b', 2), place('web1', 'a', 3), place('web2', 'c', 4)];
  const admitted = (network) =>
    rulesOf(network, places, { ...DEFAULT_RULES, mesh: true }, [])
      .filter(({ to, first }) => to === 'members' && first === 2378)
      .flatMap(({ sources }) => sources.map((one) => ('cidr' in one ? one.cidr : one.kind)));
  expect(['a', 'b', 'c'].map(admitted)).toEqual([['203.0.113.2/32'], [], ['203.0.113.1/32', '203.0.113.2/32']]);
});
