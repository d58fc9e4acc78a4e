/** The file that `belt cluster export` writes. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { stampOf } from '../../planning/volumes/backups.ts';
import { isFolder } from '../../state/find-home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';
import { writeSecretFiles } from '../keys/secret-files.ts';

/** The path of a new export: the named file, or one in the named directory. Throws `usage`. */
export function newExportFile(ws: WorkspaceView, fileArg: string): string {
  if (isStoreUrl(fileArg))
    throw new BeltError('usage', `An export cannot be written to ${fileArg}`, { hint: 'Specify a local file.' });

  const given = path.resolve(ws.ports.cwd, fileArg);
  const file = isFolder(given) ? path.join(given, `${stampOf(ws.ports.now())}.age`) : given;
  if (existsSync(file)) throw new BeltError('usage', `${file} already exists`, { hint: 'Specify another file.' });

  const folder = path.dirname(file);
  if (!existsSync(folder))
    throw new BeltError('usage', `Directory ${folder} not found`, {
      hint: { commands: [cmd`mkdir -p ${folder}`], verbatim: true },
    });
  return file;
}

export function writeExport(ws: WorkspaceView, file: string, encrypted: Uint8Array): void {
  // One pattern covers all files that are named after their time.
  const pattern = file.replace(/[\d-]{10}T[\d-]{12}Z\.age$/, (name) => name.replace(/\d/g, '?'));
  writeSecretFiles(ws, { [file]: encrypted }, { ignored: [pattern] });
}
