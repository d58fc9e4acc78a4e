/** The stored variables, stamps and Compose takeovers of released versions open whole. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';

import { keptTargets } from '../../src/planning/stacks/anonymous.ts';
import { readDataHistory } from '../../src/swarm/records/restores.ts';
import { readLiveServices } from '../../src/swarm/stacks/read-stack.ts';
import { readReleases } from '../../src/swarm/stacks/releases.ts';
import { readTakeover } from '../../src/swarm/stacks/takeover-record.ts';
import { readStore, stacksWithValues } from '../../src/swarm/stacks/variables.ts';
import { readDataRecord } from '../../src/swarm/volumes/data-record.ts';
import { readStamps } from '../../src/swarm/volumes/stamps.ts';
import { releasedData, releasedEngine, releasedRecords } from './released.ts';

describe.each(['b617b9f8'])('data of %s', (commit) => {
  let folder;
  beforeEach(() => {
    folder = path.join(releasedData(commit).folder, 'engine');
  });
  const text = (file) => readFileSync(path.join(folder, file), 'utf8');
  const engine = (request) => releasedEngine(folder)(request);

  test('stored variables', async () => {
    const { index, store } = await readStore({ engine }, 'blog');

    expect(stacksWithValues(index)).toEqual(['blog']);
    expect(store.variables).toMatchObject([
      { name: 'OLD', value: null, revision: 2 },
      { name: 'TITLE', value: 'notes', revision: 1 },
    ]);
  });

  test('the stamps in the cluster and on a node', async () => {
    const { swarm, stored } = releasedRecords(folder);
    const switches = stored('switches-0');
    const history = await readDataHistory(swarm);
    expect(new Set(switches.map(({ stamp }) => stamp.how))).toEqual(new Set(['found', 'restored', 'moved']));
    for (const one of switches) expect(history.find(({ stamp }) => stamp?.id === one.stamp.id)).toMatchObject(one);

    const node = { name: 'node1', run: async () => text('stamps.jsonl') };
    const { id } = JSON.parse(text('cluster/state.json')).body.cluster;
    expect(await readStamps(node, id, ['shop_data'])).toMatchObject(
      switches.filter(({ stamp }) => stamp.how === 'moved'),
    );
  });

  test('an unfinished takeover', async () => {
    const { swarm, stored } = releasedRecords(path.join(folder, 'takeover'));
    const { version: _version, ...takeover } = stored('takeover');
    const nodes = [{ id: takeover.nodeId }];
    const cluster = async (call, params) => (call === 'cluster.nodes' ? { nodes } : swarm.cluster(call, params));

    expect(takeover).toMatchObject({ containers: [{ name: 'blog-web-1' }], carries: [{ target: '/posts' }] });
    expect(await readTakeover({ cluster, engine: async () => [] })).toMatchObject(takeover);
  });

  test('a project that was taken over keeps its anonymous volume and its directory', async () => {
    const { swarm } = releasedRecords(folder);
    expect(await readTakeover(swarm)).toBeNull();
    expect(await readReleases({ engine }, 'blog')).toMatchObject([{ number: 1, status: 'deployed' }]);

    const [{ Spec }] = await readLiveServices({ engine }, 'blog');
    expect(keptTargets(Spec)).toEqual(['/posts']);

    const data = await readDataRecord(swarm);
    for (const name of ['blog_web_posts-1swjuu1', '/srv/blog/uploads'])
      expect(data.get(name).copies).toMatchObject([{ node: 'mg0', state: 'current' }]);
  });
});

describe.each(['6212358b'])('data of %s', (commit) => {
  test('variables of version 2, with an env file or compressed', async () => {
    const engine = releasedEngine(path.join(releasedData(commit).folder, 'written'));

    expect((await readStore({ engine }, 'blog')).store).toMatchObject({
      variables: [
        { name: 'HOST', value: 'db', revision: 1 },
        { name: 'URL', value: 'postgres://db/blog', revision: 2, file: 'app.env' },
      ],
      files: [{ path: 'app.env', text: expect.stringMatching(/\$\{HOST\}/), sources: ['app.env'] }],
    });
    expect((await readStore({ engine }, 'large')).store.variables).toMatchObject([{ value: 'x'.repeat(400_000) }]);
  });
});
