/** Runs commands with `--json` in a checkout of belt and lists the keys that they print. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { load } from './surface.ts';

/** Commands that need no running agent. The last three fail, and print an error document. */
const OFFLINE = `--version; cluster new shop; create 512mb mg[0:2] --dry-run; create 512mb mg[0:2] --region a,b,c; ls; status;
  ip mg0; active mg0; active; sizes; sizes 1gb; topology 5/3; network; doctor; stop mg2; resize mg2 1gb; start mg2; restart mg2;
  pause mg2; kill mg2; inventory; ssh-config; certs operator ann; cluster ls; cluster config; cluster update concurrency=4;
  cluster use shop; plan; plan --show; rm mg2 --dry-run; rm mg2; cluster rm shop; ip nobody; create; topology x`;

const SWARM = `create 512mb mg[0:1],node1; bootstrap mg0; swarm init mg0; swarm join mg0 mg1,node1 --dry-run;
  swarm join mg0 mg1,node1; swarm promote mg1; swarm label node1 disk=ssd; swarm status; swarm nodes; swarm token worker;
  swarm drain node1; swarm activate node1; swarm journal; certs ls; certs renew node1; network --check; exec mg0 -- true;
  swarm backup; swarm backup verify latest; swarm demote mg1; swarm leave node1; swarm remove mg1`;

const RECOVERY = `create 512mb mg[0:1],node[1:2]; swarm init mg0; swarm join mg0 mg1,node1; swarm promote mg1;
  swarm replace node1 node2 --dry-run; swarm replace node1 node2; swarm upgrade --reboot --healthy-for 1s node2 --dry-run;
  swarm upgrade --reboot --healthy-for 1s node2; certs rotate --dry-run; swarm backup; kill --force mg1;
  swarm rebuild --dry-run; swarm rebuild; rm --force mg[0:1]; swarm restore latest --create --dry-run;
  swarm restore latest --create`;

const GROUPS = `apply; group ls; group show web; group scale web=2; group pause web; group resume web; group history web;
  keep --once; group rm web`;

const SMALL_CLUSTER_FILE = `cluster: default
groups:
  managers: { role: manager, topology: 1/1, size: 512mb, names: 'mg[0:9]' }
  web: { count: 1, size: 512mb }
`;

const CLUSTER_FILE = `cluster: shop
groups:
  managers: { role: manager, topology: 3/3, size: 1gb, regions: [a, b, c], names: 'mg[0:9]' }
  web: { count: 2, size: 512mb }
`;

/** `.a`, `.a[]`, `.a[].b`. An empty list or a null is reported as `PATH?`, because its keys cannot be seen. */
function keysOf(value, at = '') {
  if (value === null || value?.length === 0) return [`${at}?`];
  if (Array.isArray(value)) return value.flatMap((item) => keysOf(item, `${at}[]`));
  if (typeof value !== 'object') return [];
  return Object.entries(value).flatMap(([key, inner]) => [`${at}.${key}`, ...keysOf(inner, `${at}.${key}`)]);
}

function documentIn({ stdout, stderr }) {
  for (const text of [stdout, stderr.trimEnd().split('\n').at(-1)]) {
    try {
      return JSON.parse(text);
    } catch {
      // Not every command prints a document on this stream.
    }
  }
  return undefined;
}

export async function keysPrinted(script, belt, failing = 0) {
  const commands = script.split(/;\s+/);
  const found = [];
  for (const [index, command] of commands.entries()) {
    const result = await belt(['--json', '--yes', ...command.split(' ')]);
    const document = documentIn(result);
    // A release that lacks a command or flag has no keys for it.
    if (document?.exit !== undefined && document?.code !== undefined && index < commands.length - failing) continue;
    found.push(...keysOf(document).map((key) => `json ${command}: ${key}`));
  }
  return found;
}

export async function offlineKeys(root) {
  using fixture = (await load(root, 'test/cli/line.ts')).stage();
  const belt = (words) => {
    if (words.includes('plan')) writeFileSync(path.join(fixture.folder, 'belt.cluster.yml'), CLUSTER_FILE);
    return fixture.belt(...words);
  };
  return await keysPrinted(OFFLINE, belt, 3);
}

async function keysOnLocal(root, script, clusterFile) {
  const site = new (await load(root, 'test/crash/crash.ts')).CrashSite();
  try {
    if (clusterFile !== undefined) writeFileSync(path.join(site.folder, 'belt.cluster.yml'), clusterFile);
    return await keysPrinted(script, (words) => site.belt(words));
  } finally {
    await site.belt(['cluster', 'rm', 'default', '--yes', '--force']);
    site.remove();
  }
}

/** The scenarios that need running agents, by the name of their record. */
export const WITH_AGENTS = {
  'swarm-json': (root) => keysOnLocal(root, SWARM),
  'recovery-json': (root) => keysOnLocal(root, RECOVERY),
  'groups-json': (root) => keysOnLocal(root, GROUPS, SMALL_CLUSTER_FILE),
};

/** The released keys that are gone. Keys inside a nested list or object that is empty in this run are not judged. */
export function missingKeys(released, current) {
  const empty = current.filter((key) => key.endsWith('?') && !key.endsWith(': ?')).map((key) => key.slice(0, -1));
  const isHidden = (key) => empty.some((parent) => key.startsWith(`${parent}.`) || key.startsWith(`${parent}[`));
  return released.filter((key) => !current.includes(key) && !isHidden(key));
}
