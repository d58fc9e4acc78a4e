/** Lets `--cluster` name a cluster whose folder is in another of the user's projects. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, isBeltError } from '../errors.ts';
import { DESTRUCTIVE } from '../hint.ts';
import { clusterFiles, LOST_FOLDER } from '../state/cluster.ts';
import { DEFAULT_CLUSTER, type Home } from '../state/home.ts';
import { clusterFileIn, findComposeFolder, listClusters } from '../state/find-home.ts';
import {
  clusterAt,
  deploymentTarget,
  type KnownCluster,
  knownClusters,
  rememberTarget,
} from '../state/known-projects.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { mayNameStore } from '../workspace/key-store-port.ts';
import { readConfig } from '../workspace/read-config.ts';

const LISTED_MAX = 10;

/** These create or remove a cluster in this project, or apply this project's cluster file. */
const OWN_PROJECT =
  /^(init|plan|apply|use|recover|group (scale|rollback|rm)|swarm add|driver .*|cluster (new|ls|use|import|rm|detach)|(swarm|backup) (adopt|restore|drill))$/;

const requestedCluster = ({ choice, ports }: Workspace): string => choice.cluster ?? ports.env['BELT_CLUSTER'] ?? '';

const describe = (clusters: readonly KnownCluster[]): string =>
  clusters
    .slice(0, LISTED_MAX)
    .map(({ name, folder }) => `\n  ${name}  ${folder}`)
    .join('');

/**
 * Returns the project and name of the requested cluster, if only another project has it. Throws `usage` if several
 * clusters have that name.
 */
export async function findInOtherProjects(
  ws: Workspace,
): Promise<{ readonly home: Home; readonly cluster: string } | null> {
  const requested = requestedCluster(ws);
  const isCreated = ws.command === 'create' && [DEFAULT_CLUSTER, ''].includes(requested);
  if (ws.choice.home !== undefined || isCreated || OWN_PROJECT.test(ws.command)) return null;
  if (requested !== '' && existsSync(path.join(ws.home.folder, requested))) return null;

  const found = candidatesFor(ws, requested);
  const chosen =
    found.length > 1 ? (await import('../workspace/current-folder.ts')).currentFolder(ws, found) : found[0];
  if (chosen === undefined || (!requested.includes('/') && hasOwnStore(ws))) return null;
  if (found.some(({ id }) => id !== chosen.id))
    throw new BeltError('usage', `Several of your clusters are named ${requested}:${describe(found)}`, {
      hint: { commands: [cmd`belt --cluster ${chosen.folder} ls`], text: 'Pass one of these folders to --cluster.' },
    });

  reportProject(ws, chosen);
  return { home: chosen.home, cluster: chosen.name };
}

/** Such a checkout gets its cluster from the store. Another project's cluster of that name may be a different one. */
function hasOwnStore({ home, ports }: Workspace): boolean {
  const found = clusterFileIn(path.dirname(home.folder));
  const file = found === null ? null : readConfig(found, ports.cwd);
  return file !== null && mayNameStore(file);
}

/** The Compose project around the working directory, if it has no cluster of its own. */
const borrowingProject = (ws: Workspace): string | null =>
  listClusters(ws.home).length === 0 ? findComposeFolder(ws.ports.cwd) : null;

/** Throws `usage` for a path that is not a cluster's folder. */
function candidatesFor(ws: Workspace, requested: string): KnownCluster[] {
  const { cwd, env } = ws.ports;
  if (requested === '') {
    // A command that destroys machines or data must name the cluster of another project.
    const isAllowed = !DESTRUCTIVE.has(ws.command) || ws.command.startsWith('stack ');
    const project = isAllowed ? borrowingProject(ws) : null;
    return [(project === null ? undefined : deploymentTarget(project, env)) ?? []].flat();
  }
  if (!requested.includes('/')) return knownClusters(env).filter(({ name }) => name === requested);

  const folder = path.resolve(cwd, requested);
  const cluster = clusterAt(folder);
  if (cluster !== undefined) return [cluster];
  throw new BeltError('usage', `Invalid cluster: ${folder} is not a cluster's folder`, {
    hint: 'Specify a name, or a folder such as PROJECT/.belt/default.',
  });
}

/** After a project's first deployment to the cluster of another project, its commands use that cluster by default. */
export function rememberDeployment(
  own: Workspace,
  { home, cluster }: { readonly home: Home; readonly cluster: string },
): void {
  const project = /^(stack )?deploy$/.test(own.command) && !own.choice.dryRun ? borrowingProject(own) : null;
  const link = project === null ? null : rememberTarget(project, clusterFiles(home, cluster).folder, own.ports.env);
  if (link !== null)
    own.tell(
      'other_project',
      `This project now uses cluster ${cluster} without --cluster. To undo that, delete ${link}`,
    );
}

function reportProject(ws: Workspace, { name, home }: KnownCluster): void {
  if (home.folder === ws.home.folder) return;
  const project = path.dirname(home.folder);
  ws.tell('other_project', `Using cluster ${name} of ${project}`);

  for (const file of [ws.home.projectFile, path.join(ws.home.folder, 'hooks')])
    if (file !== null && file !== home.projectFile && existsSync(file))
      ws.tell('file_ignored', `${file} is ignored, because the settings and hooks of ${project} apply`);
}

/** Adds the ways to reach a cluster to an `unknown_cluster` error. Returns any other error unchanged. */
export function withOtherClusters<Thrown>(ws: Workspace, error: Thrown): Thrown | BeltError {
  if (!isBeltError(error, 'unknown_cluster')) return error;
  if (ws.ports.env['BELT_TOKEN'])
    return new BeltError(
      error.code,
      `A deploy token cannot run belt ${ws.command}, which requires a cluster's folder`,
      {
        cause: error,
        hint: cmd`belt stack token --help`,
      },
    );

  const others = knownClusters(ws.ports.env).filter(({ home }) => home.folder !== ws.home.folder);
  const [first] = others;
  if (first === undefined || error.slip !== undefined) return error;

  const message = `${error.message}\nYour other projects have these clusters:${describe(others)}`;
  if (OWN_PROJECT.test(ws.command))
    return new BeltError(error.code, message, {
      cause: error,
      hint: `Run this command in the cluster's project. ${LOST_FOLDER}`,
    });

  const isOnly = others.every(({ id }) => id === first.id);
  const isRepeatable = isOnly && requestedCluster(ws) === '' && !DESTRUCTIVE.has(ws.command);
  const args = ['--cluster', isOnly ? first.name : first.folder, ...(isRepeatable ? (ws.choice.typed ?? []) : ['ls'])];
  return new BeltError(error.code, message, {
    cause: error,
    hint: {
      commands: [cmd`belt ${args}`],
      text: `Select one with --cluster, by its name or folder. ${LOST_FOLDER}`,
      verbatim: true,
    },
  });
}
