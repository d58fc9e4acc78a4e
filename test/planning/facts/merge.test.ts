import { describe, expect, test } from 'vitest';

import { newestFacts, withValues } from '../../../src/planning/facts/fact.ts';
import { baseOf, mergeFacts } from '../../../src/planning/facts/merge.ts';

const NEVER = Symbol('never synchronized');
const history = (key, values, by = 'alice') =>
  values.reduce((facts, value, at) => withValues(facts, { [key]: value }, { by, at }), {});

/** The value that bob's folder publishes, or undefined. */
function published({ key = 'region', cluster, base, file, origin = 'config', by = 'alice', ...more }) {
  const filesWith = (value) => (value === null ? {} : { [key]: { value, origin } });
  const { edits, overrides } = mergeFacts({
    files: filesWith(file),
    base: base === NEVER ? undefined : baseOf(filesWith(base)),
    facts: history(key, cluster, by),
    present: ['config', 'project'],
    requested: {},
    operator: 'bob',
    ...more,
  });
  // The folder always uses the value that the cluster has afterwards.
  expect(key in overrides ? overrides[key] : file).toEqual(key in edits ? edits[key] : cluster.at(-1));
  return edits[key];
}

const team = { images: 'registry.example/team/*', key: 'a.pub' };
const second = { ...team, key: 'b.pub' };
const other = { images: 'other.example/*', key: 'b.pub' };
const guard = { key: 'protected', base: NEVER };
const trust = { key: 'trust', base: NEVER };

test.each([
  ['a new key', { cluster: [], base: NEVER, file: 'a' }, 'a'],
  ['an edit', { cluster: ['a'], base: 'a', file: 'b' }, 'b'],
  ['an edit in an outdated folder', { cluster: ['a', 'b'], base: 'a', file: 'c' }, 'c'],
  ['a removal', { cluster: ['a'], base: 'a', file: null }, null],
  ['a return in config.yml', { cluster: ['a', 'b'], base: 'b', file: 'a' }, 'a'],
  ["a revert of one's own change", { cluster: ['a', 'b'], base: 'b', file: 'a', origin: 'project', by: 'bob' }, 'a'],
  ['a requested value', { cluster: ['a', 'b'], base: 'a', file: 'a', requested: { region: 5 } }, 'a'],
  ['protection at the upgrade', { ...guard, cluster: [false], file: true }, true],
  ['more patterns at the upgrade', { ...trust, cluster: [[team]], file: [other] }, [team, other]],
  ['fewer keys at the upgrade', { ...trust, cluster: [[team, second]], file: [team] }, [team]],
])('publishes %s', (_, input, expected) => expect(published(input)).toEqual(expected));

test.each([
  ['an unchanged file', { cluster: ['a', 'b'], base: 'a', file: 'a' }],
  ['a key that a colleague removed', { cluster: ['a', null], base: 'a', file: 'a' }],
  ['a file that is newer but still old', { cluster: ['a', 'b', 'c'], base: 'a', file: 'b' }],
  ['an old checkout', { cluster: ['a', 'b'], base: 'b', file: 'a', origin: 'project' }],
  ['a lost file', { cluster: ['a'], base: 'a', file: null, present: [] }],
  ['a file of unknown age', { cluster: ['a'], base: NEVER, file: 'b' }],
  ['a request from before the last change', { cluster: ['a', 'b'], base: 'a', file: 'c', requested: { region: 0 } }],
  ['a guard that .belt.yml omits', { ...guard, cluster: [true], base: true, file: null, origin: 'project', by: 'bob' }],
  ['no protection at the upgrade', { ...guard, cluster: [true], file: false }],
  ['protection that was since removed', { ...guard, cluster: [true, false], file: true }],
  ['more keys at the upgrade', { ...trust, cluster: [[team]], file: [team, second] }],
])('the cluster wins over %s', (_, input) => expect(published(input)).toBeUndefined());

test.each([
  ['an imported value that the cluster has replaced', { value: 'a', origin: 'config' }, []],
  ['an imported value that the cluster never had', { value: 'c', origin: 'config' }, ['region']],
  ['an old value in a project file', { value: 'a', origin: 'project' }, ['region']],
])('the first comparison of %s', (_, file, reported) => {
  const input = { files: { region: file }, base: undefined, facts: history('region', ['a', 'b']) };
  const merged = mergeFacts({ ...input, present: ['config', 'project'], requested: {}, operator: 'bob' });
  expect(merged).toEqual({ edits: {}, overrides: { region: 'b' }, ignored: reported });
});

const rule = (images, key = 'a.pub') => ({ images, key });
const hub = rule('docker.io/acme/*');
const KEY = 'trust-key:a.pub';

describe.each(['config', 'project'])("an operator's own %s file", (origin) => {
  const edit = (key, before, after) => ({ key, origin, by: 'bob', base: before, file: after });

  test.each([
    ['lifts protection', 'protected', true, false],
    ['omits protection', 'protected', true, null],
    ['omits trust', 'trust', [team], null],
    ['drops a rule', 'trust', [team, other], [team]],
    ['narrows a pattern', 'trust', [rule('r.example/*')], [rule('r.example/web')]],
    ['narrows * to Docker Hub', 'trust', [rule('*')], [rule('docker.io/*')]],
    ['names another key', 'trust', [team], [second]],
    ['adds a key', 'trust', [team], [team, second]],
    ['adds a key through a wider pattern', 'trust', [team], [team, rule('*', 'b.pub')]],
    ['adds a key through a narrower pattern', 'trust', [team], [team, rule('registry.example/team/web', 'b.pub')]],
    ['adds a key through a crossing pattern', 'trust', [team], [team, rule('*/web', 'b.pub')]],
    ['adds a key through a short name', 'trust', [hub], [hub, rule('acme/*', 'b.pub')]],
    ['replaces a public key', KEY, 'new', 'old'],
  ])('that %s requires a command', (_, key, before, after) => {
    for (const cluster of [[before], [after, before]]) {
      const input = { ...edit(key, before, after), cluster };
      expect(published(input)).toBeUndefined();
      expect(published({ ...input, base: NEVER })).toBeUndefined();
      expect(published({ ...input, requested: { [key]: 5 } })).toEqual(after);
    }
  });

  test.each([
    ['turns protection on', 'protected', false, true],
    ['adds a rule for other images', 'trust', [team], [team, other]],
    ['widens a pattern', 'trust', [rule('r.example/web')], [rule('r.example/*')]],
    ['drops one of two keys', 'trust', [team, second], [second]],
    ['reorders the rules', 'trust', [team, other], [other, team]],
  ])('that %s is stored', (_, key, before, after) => {
    expect(published({ ...edit(key, before, after), cluster: [before] })).toEqual(after);
  });
});

test('a cache repairs the older facts of a restored cluster, but never replaces newer ones', () => {
  const older = history('region', ['a']);
  const newer = history('region', ['a', 'b']);
  const inherited = withValues({}, { region: 'a' }, { by: 'bob', at: 99, isInherited: true });
  for (const stale of [older, inherited, {}])
    expect([newestFacts(stale, newer), newestFacts(newer, stale)]).toEqual([newer, newer]);
});
