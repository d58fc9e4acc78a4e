import { renderShell } from '../../files/template.ts';
import type { BootstrapStep } from '../step.ts';

/**
 * The host name is the machine's name: Docker shows it in its node list. Not where the machine shares its host's
 * (`local`), and a host that belt did not make only when that is asked for.
 */
export const hostname: BootstrapStep = {
  id: 'hostname',
  check: (facts, wanted) => {
    if (facts.hostname === null || wanted.hostname === null) return null;

    const isDone = facts.hostname === wanted.hostname && !facts.unfinished.includes('hostname');
    return isDone ? null : `set the hostname to ${wanted.hostname}`;
  },
  act: (_facts, wanted) => ({
    script: renderShell('bootstrap/hostname.sh', { name: wanted.hostname ?? '' }),
    payload: [],
  }),
};
