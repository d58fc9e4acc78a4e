/** The dry runs of the commands that change a running cluster. */
import { expect } from 'vitest';

const commandsFor = (node, stack, volume) => [
  ...['start', 'stop', 'kill', 'pause', 'swarm activate', 'swarm availability drain', 'certs renew'].map(
    (verb) => `${verb} ${node}`,
  ),
  ...['pause', 'resume', 'unmanage'].map((verb) => `group ${verb} workers`),
  ...['install', 'uninstall'].map((verb) => `controller ${verb}`),
  `resize ${node} 2gb`,
  `swarm label ${node} dry=run`,
  `stack rm ${stack}`,
  'backup schedule --every 1h --to s3://backups/dry',
  `backup restore --volume ${volume} --overwrite`,
  `volume rm ${volume}.superseded --node ${node} --allow-data-loss`,
  'group scale workers=3',
  'group rm workers --allow-data-loss',
  'swarm lead mg0',
  'swarm token worker --rotate',
  'swarm unlock-key --keep',
  'backup create',
  'backup schedule --every off',
  'certs operator',
  'network apply',
  'monitor',
  'cluster update region=b',
];

/** Expects each command to print steps, and to change neither the journal, Docker's objects nor the cluster's folder. */
export async function expectDryRuns(cluster, { node, stack, volume }) {
  const files = 'belt.cluster.yml .belt/*/*.yml $(find .belt -name "operator*" -o -name "*.age" | sort)';
  const state = async () => ({
    journal: await cluster.read('swarm journal'),
    token: await cluster.read('swarm token worker'),
    docker: await cluster.inside('mg0', 'docker service ls -q; docker secret ls -q; docker node ls'),
    files: (await cluster.shell(`md5sum ${files}`)).stdout,
  });
  const before = await state();
  for (const command of [...commandsFor(node, stack, volume), `cluster rm ${cluster.cluster}`]) {
    const { code, stdout, stderr } = await cluster.tried(`${command} --dry-run --json`);
    expect.soft([code, stdout], `${command}: ${stderr}`).toEqual([0, expect.stringContaining('"do"')]);
  }
  expect(await state()).toEqual(before);
}
