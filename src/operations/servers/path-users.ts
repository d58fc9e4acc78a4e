/** Finds the programs outside Docker that use host paths. The agent may not inspect processes, so this requires SSH. */
import { runAll } from '../../concurrency/run-all.ts';
import { renderShell } from '../../files/template.ts';
import type { NodeConflict } from '../../planning/servers/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import type { ServerReport } from './find-conflicts.ts';

const NODES_AT_ONCE = 16;
const SEARCH_MS = 60_000;

async function programsOn(access: VolumeAccess, node: string, paths: ServerReport['paths']): Promise<NodeConflict[]> {
  await using session = await access.open(node);
  const options = { script: renderShell('volumes/programs.sh'), timeoutMs: SEARCH_MS };

  const conflicts: NodeConflict[] = [];
  for (const { claim } of paths) {
    const output = await session.run(`inspect ${claim.name}`, ['programs_in', claim.name], options);
    for (const name of output.split('\n').filter((line) => /^[\w.:@-]{1,64}$/.test(line)))
      conflicts.push({ node, claim, holder: { kind: 'program', name } });
  }
  return conflicts;
}

/** Adds the programs that write below the report's host paths. */
export async function withPathUsers(ws: Workspace, swarm: Swarm, report: ServerReport): Promise<ServerReport> {
  if (report.paths.length === 0) return report;
  const byNode = [...Map.groupBy(report.paths, ({ node }) => node)];
  const conflicts = [...report.conflicts];
  const unchecked = new Map(report.unchecked);

  if (ws.choice.grant !== undefined) {
    for (const [node] of byNode) unchecked.set(node, 'a deploy token cannot see which programs use a host path');
    return { ...report, unchecked };
  }

  const search = (access: VolumeAccess) =>
    runAll(byNode, ([node, paths]) => programsOn(access, node, paths), {
      limit: NODES_AT_ONCE,
      signal: ws.signal,
      nameOf: ([node]) => node,
    });
  for (const outcome of await withVolumeAccess(ws, search, swarm)) {
    if (outcome.ok) conflicts.push(...outcome.value);
    else unchecked.set(outcome.name, outcome.error.message);
  }
  return { ...report, conflicts, unchecked };
}
