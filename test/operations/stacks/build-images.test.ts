/** Which images a deployment builds. A function stands in for Docker's client. */
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { prepareImages } from '../../../src/operations/stacks/build-images.ts';
import { ComposeProject } from '../../../src/planning/stacks/compose.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { stage } from '../../cli/line.ts';
import { convert } from '../../planning/stacks/project.ts';

/** What `docker compose build` has left: an image without belt's label. */
const FOREIGN = JSON.stringify({ Id: `sha256:${'a'.repeat(64)}`, Os: 'linux', Architecture: 'amd64' });

async function prepare(web, build) {
  using cli = stage();
  const calls = [];
  const dockerCli = async (args) => {
    calls.push(args);
    return { code: 0, stdout: args.includes('inspect') ? FOREIGN : 'linux/amd64', stderr: '' };
  };
  const ws = new Workspace(
    { cwd: cli.folder, env: {}, now: Date.now, signal: cli.stop.signal, dockerCli },
    SILENT,
    {},
    'deploy',
  );
  const project = v.parse(ComposeProject, { name: 'shop', services: { web: { image: 'nginx', ...web } } });
  const loaded = { project, request: { envFiles: [] }, variables: {}, folder: cli.folder };

  const prepared = await prepareImages(ws, loaded, convert(web).file, [], { build, dryRun: false });
  return { ...prepared, isBuilt: calls.some((args) => args.includes('build')) };
}

test.each([
  [undefined, true, []],
  [false, false, ['nginx']],
])('with the choice %s, an image that belt did not build is rebuilt: %s', async (build, isBuilt, unbuilt) => {
  expect(await prepare({ build: { context: '/project' } }, build)).toMatchObject({ isBuilt, unbuilt });
});

test.each([
  ['always', true],
  ['missing', false],
])('pull_policy %s follows the tag: %s', async (policy, followsTag) => {
  expect((await prepare({ pull_policy: policy })).images).toMatchObject([{ followsTag }]);
});
