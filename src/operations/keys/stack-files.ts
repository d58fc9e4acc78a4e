/** Keeps cluster keys out of a stack's variables, configs, secrets and mounted files. */
import { realpathSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { coversPath } from '../../planning/images/dockerignore.ts';
import { findKeyFiles, listPaths } from '../../planning/images/key-files.ts';
import type { ComposeProject } from '../../planning/stacks/compose.ts';
import type { LocalFiles, StackObject } from '../../planning/stacks/convert.ts';
import type { Home } from '../../state/home.ts';
import { containsKey, readOwnKeys } from './own-keys.ts';
import { portablePaths, writtenPaths } from './ignore-files.ts';

/** Returns a problem instead of `files` if they include a cluster's private files, or an export or backup in a directory. */
export function screenLocalFiles(home: Home, root: string, files: LocalFiles): LocalFiles {
  if ('problem' in files) return files;
  const facts = files.map((file) => ({ path: realpathSync(path.join(root, file.path)), keys: [], isEncrypted: false }));
  // A single file was chosen on purpose, such as the key that `belt certs operator` issued for this service.
  const written = files[0]?.path === '' ? [] : writtenPaths(home);
  const portable = portablePaths(home);

  const found = [
    ...findKeyFiles(facts, new Map()),
    ...facts.filter(
      (file) => !portable.includes(file.path) && written.some((pattern) => coversPath(pattern, file.path)),
    ),
  ];
  return found.length === 0
    ? files
    : { problem: `it has private files of a cluster (${listPaths(found)})`, hasKeys: true };
}

/** Throws `config` with every service and object that contains a key of one of the project's clusters. */
export function refuseStackWithKeys(home: Home, project: ComposeProject, objects: readonly StackObject[]): void {
  const own = readOwnKeys(home);
  const holders = [
    ...Object.entries(project.services)
      .filter(([, service]) => containsKey(JSON.stringify(service), own))
      .map(([name]) => `the settings of service ${name}`),
    ...objects.filter(({ content }) => containsKey(content, own)).map(({ kind, name }) => `${kind} ${name}`),
  ];
  if (holders.length === 0) return;

  throw new BeltError('config', `Cannot deploy stack ${project.name}: found a cluster key in ${holders.join(', ')}`, {
    hint: {
      commands: [cmd`belt certs operator --help`],
      text: 'Remove the key. Give a service that requires access its own certificate, which you can revoke.',
    },
  });
}
