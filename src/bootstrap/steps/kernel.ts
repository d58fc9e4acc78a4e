import { renderShell } from '../../files/template.ts';
import type { BootstrapStep, Deed } from '../step.ts';

const PATH = '/etc/sysctl.d/60-belt.conf';

/** Kernel settings for large overlay networks. Not where the kernel is the operator's own (`local`). */
export const kernel: BootstrapStep = {
  id: 'kernel',
  check: (facts, wanted) =>
    facts.service !== 'systemd' || facts.files.get(PATH) === wanted.sysctl.sha256 ? null : 'raise kernel limits',
  act: (_facts, wanted) => kernelDeed(wanted.sysctl.text),
};

export const kernelDeed = (text: string): Deed => ({
  script: renderShell('bootstrap/kernel.sh', { text }),
  payload: [],
});
