/** Imports the env files of the Compose project that a deployment takes over, directly from its server. */
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { decodeUserText } from '../../files/user-text.ts';
import { quotation } from '../../hint.ts';
import type { RunningProject } from '../../planning/servers/container-spec.ts';
import { assignedIn } from '../../planning/variables/statements.ts';
import { DOT_ENV, hasValues, type StackStore } from '../../planning/variables/store.ts';
import { isDotEnv } from '../../planning/variables/usage.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { checkStoreSize } from '../../swarm/stacks/variables.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import { readText } from './compose-sources.ts';
import type { ProjectOptions } from './deploy-options.ts';
import { type EnvImport, withImports } from './edit-variables.ts';
import { readingOf } from './import-files.ts';
import type { WrittenProject } from './load-project.ts';
import { requireOperator } from './manage-variables.ts';
import { findRunningProject } from './plan-takeover.ts';
import { isVisibleToGit } from './project-commit.ts';

/** More than a stack can store, so that a file which is cut off here is refused. */
const FILE_BYTES_MAX = 512 * 1024;
const FILES_MAX = 100;

/** The project's env files on the server, each with the file of this checkout that it stands for. */
function serverPaths({ usage, folder }: WrittenProject, { services }: RunningProject): Map<string, string> {
  const labels = [...services.values()].flat()[0]?.container.Config.Labels ?? {};
  const directory = labels['com.docker.compose.project.working_dir'] ?? '';
  if (!path.posix.isAbsolute(directory)) return new Map();

  const paths = new Map<string, string>();
  const given = (labels['com.docker.compose.project.environment_file'] || DOT_ENV).split(',');
  const named = usage.files.filter(({ kind, pattern }) => kind !== 'content' && !pattern.includes('*'));
  for (const { pattern } of named) {
    const relative = path.relative(folder, pattern);
    paths.set(path.posix.resolve(directory, relative), isDotEnv(pattern, folder) ? DOT_ENV : relative);
  }
  for (const file of given.map((one) => path.posix.resolve(directory, one)))
    paths.set(file, paths.get(file) ?? DOT_ENV);
  return new Map([...paths].slice(0, FILES_MAX));
}

async function readServerFiles(ws: Workspace, swarm: Swarm, project: WrittenProject): Promise<EnvImport[]> {
  const { stack, usage, folder } = project;
  const running = await findRunningProject(ws, swarm, stack, { hasData: false });
  if (running === null) return [];

  const read = async ({ open }: VolumeAccess): Promise<EnvImport[]> => {
    await using node = await open(running.node.name);
    const script = renderShell('volumes/env-file.sh');
    const files: EnvImport[] = [];
    for (const [remote, local] of serverPaths(project, running)) {
      const encoded = await node.run(`read ${quotation(remote)}`, ['read_env_file', remote, String(FILE_BYTES_MAX)], {
        script,
      });
      const text = decodeUserText(Buffer.from(encoded, 'base64'));
      // Such a file is part of the code, and its later edits must apply.
      const isCommitted =
        local !== DOT_ENV &&
        text === readText(path.resolve(folder, local)) &&
        (await isVisibleToGit(ws, folder, local));
      if (assignedIn({ text }).length > 0 && !isCommitted)
        files.push({
          ...readingOf(usage, folder, local),
          title: quotation(`${node.name}:${remote}`),
          text,
          sources: [],
        });
    }
    return files;
  };
  return withVolumeAccess(ws, read, swarm);
}

/** Without an answer, nothing is imported. The comparison with the containers then refuses to change their values. */
async function askImport(ws: Workspace, stack: string, titles: string): Promise<boolean> {
  const fact = `Compose project ${stack} has its variables in ${titles}.`;
  const message = `${fact} Store them in the cluster, and use them instead of this computer's? (Recommended: yes)`;
  const answer = await ws.listener.choose?.({ code: 'server_variables', message, default: true });
  if (answer == null) ws.tell('stack_note', `${fact} To store and use them, pass --import-env.`);
  return answer === true;
}

/** The stack's variables with those of the server, if the operator wants them. Stores nothing. */
export async function withServerVariables(
  ws: Workspace,
  project: WrittenProject,
  { importEnv, isBuiltIn }: ProjectOptions,
): Promise<StackStore> {
  const { stack, store, usage } = project;
  const usesVariables = usage.mentioned.size > 0 || usage.files.some(({ kind }) => kind !== 'content');
  const mayOffer = usesVariables && !hasValues(store) && !isBuiltIn && ws.choice.grant === undefined;
  if (!(importEnv ?? mayOffer)) return store;
  requireOperator(ws);

  const files = await withSwarm(ws, ws.cluster(), (swarm) => readServerFiles(ws, swarm, project)).catch(failureIn);
  if (isBeltError(files) && importEnv) throw files;
  // The deployment checks the project again, and reports the cause if it matters.
  if (isBeltError(files)) return store;

  // A rerun after a successful takeover finds no project.
  if (files.length === 0 && importEnv && !hasValues(store))
    throw new BeltError('refused', `Found no running Compose project ${stack} with an env file. Nothing was changed.`, {
      hint: { commands: [cmd`belt stack env --help`], text: 'Import a file, or deploy without --import-env.' },
    });

  const titles = files.map(({ title }) => title).join(', ');
  if (files.length === 0 || !(importEnv ?? (await askImport(ws, stack, titles)))) return store;

  const imported = await withImports(
    ws,
    store,
    files.map((file) => ({ ...file, isLive: true })),
  );
  checkStoreSize(stack, imported);
  ws.tell('stack_note', `The deployment stores the variables of ${titles}`);
  return imported;
}
