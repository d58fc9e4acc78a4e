/** The cluster's keys that others may have, or that this computer lacks. */
import { existsSync } from 'node:fs';

import { cmd, type Command } from '../../hint.ts';
import { shellLine, type Problem, warning } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { keysRecord } from '../../swarm/records/keys.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { readNodeRows } from '../engines/node-readings.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';

const keyCheck: ProblemCheck = {
  scopes: ['exposed-key/node'],
  isThorough: true,
  async run({ ws, swarm, status, read }) {
    const { diskExists, keyIdsOf } = await import('../../workspace/former-managers.ts');
    const { files, state } = ws.cluster();
    const own = keyIdsOf(files);
    const { ssh, former } = await keysRecord.value(swarm);

    const problems: Problem[] = [];
    // A machine that has rejoined has the keys by right, or its agent has deleted them.
    const nodes = former.length === 0 ? [] : await read(readNodeRows);
    const members = new Set([...status.managers, ...nodes.filter(isAgentReady)].map(({ name }) => name));
    for (const manager of former.filter((one) => diskExists(one, state))) {
      const { name, machine, driver } = manager;
      // Another server may have taken the name.
      if (members.has(name) && (driver !== 'generic' || state.machines[name]?.id === machine)) continue;

      const exposed = (key: string, command: Command, more = ''): void => {
        const message = `The disk of the former manager ${name} may still have the ${key} key. Destroy the machine, or rotate the key.${more}`;
        problems.push(
          warning(`exposed-key/node/${name}/${key.toLowerCase()}`, message, command, { kind: 'machine', name }),
        );
      };
      if (own.cas.includes(manager.ca)) exposed('CA', cmd`belt certs rotate`);
      if (manager.hadController && manager.ssh === ssh)
        exposed(
          'SSH',
          cmd`belt ssh-key rotate`,
          " Also replace the controller's cloud, backup and webhook credentials.",
        );
    }

    return { problems };
  },
};

/** belt 0.8 recorded only the new key of a rotation, and so does the recreation of a lost folder. */
async function differsFromRecord(files: ClusterFiles, swarm: RecordClient): Promise<boolean> {
  const { keyIdsOf } = await import('../../workspace/former-managers.ts');
  const { ssh } = await keysRecord.value(swarm);
  const isRotating = existsSync(`${files.sshKey}.old`);
  return ssh !== null && ssh !== keyIdsOf(files).ssh && !existsSync(files.storeCache) && !isRotating;
}

const ownKeyCheck: ProblemCheck = {
  scopes: ['outdated-key/ssh', 'missing-key/ssh'],
  async run({ ws, swarm, files, isThorough }) {
    const { hasRetiredSshKey, retiredKeyError } = await import('../../workspace/current-keys.ts');
    const { ownCertificate } = await import('../../workspace/cluster-credentials.ts');
    if (ownCertificate(files).role !== 'operator') return { problems: [] };

    const subject = { kind: 'key', name: 'ssh_key' } as const;
    if (![files.sshKey, files.caKey].every(existsSync)) {
      const message =
        'This folder lacks the CA or SSH key, so it cannot add or recover nodes. Ask for an export with --with-keys';
      const problem = warning('missing-key/ssh', message, cmd`belt cluster export --help`, subject);
      // An export without keys is a deliberate choice.
      return { problems: [{ ...problem, severity: existsSync(files.caKey) ? 'warning' : 'notice' }] };
    }
    const isOutdated = hasRetiredSshKey(ws) || (isThorough && (await differsFromRecord(files, swarm)));
    if (!isOutdated) return { problems: [], unknown: isThorough ? [] : ['outdated-key/ssh'] };

    const { message, hint } = retiredKeyError(ws);
    const command = hint?.commands?.[0] ?? cmd`belt plan`;
    return { problems: [warning('outdated-key/ssh', `${message}. ${hint?.text}`, command, subject)] };
  },
};

/** The scope of the check that downloads the stored images. */
export const KEYS_IN_IMAGES = 'exposed-key/image';

const imageCheck: ProblemCheck = {
  scopes: [KEYS_IN_IMAGES],
  isThorough: true,
  async run({ ws, swarm }) {
    const { findExposedKeys } = await import('./stored-images.ts');
    const unchecked: string[] = [];
    const exposed = await findExposedKeys(ws, swarm, () => unchecked.push('The check of stored images is incomplete'));
    const problems = exposed.map(({ kind, name, message, next }) =>
      warning(`${KEYS_IN_IMAGES}/${kind}`, message, shellLine(next), { kind: 'image', name }),
    );
    return { problems, unchecked };
  },
};

export const KEY_CHECKS: readonly ProblemCheck[] = [imageCheck, keyCheck, ownKeyCheck];
