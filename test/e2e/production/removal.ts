import { expect, test } from 'vitest';

export function removal(cluster) {
  test('cluster rm removes the machines, the balancer and the network', async () => {
    const name = `name=belt-${cluster.tag.clusterId.slice(0, 8)}`;
    await cluster.belt(`cluster rm --yes --allow-data-loss ${cluster.cluster}`);
    expect((await cluster.shell(`docker ps -aqf ${name}; docker network ls -qf ${name}`)).stdout).toBe('');
  });
}
