import { hash } from 'node:crypto';

import { assert } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import type { BootstrapStep } from '../step.ts';
import { packagesScript } from './engine.ts';

const PROGRAM = '/opt/belt/mesh';
const UNIT = '/etc/systemd/system/belt-mesh.service';
/** Distribution package names. `nft` restricts Docker's ports to the mesh. */
const PACKAGES = 'wireguard-tools nftables';

/** Installs WireGuard's tools and a boot unit that runs before Docker. The agent sets the address, key and peers. */
export const mesh: BootstrapStep = {
  id: 'mesh',
  check: ({ host, service, files, unfinished }, { cluster, engine }) => {
    if (cluster.mesh !== true || host === null || service !== 'systemd' || engine.kind === 'none') return null;
    const isInstalled =
      files.get(PROGRAM) === checksumOf('mesh/mesh.sh') && files.get(UNIT) === checksumOf('mesh/belt-mesh.service');
    return isInstalled && !unfinished.includes('mesh') ? null : 'set up WireGuard for the mesh';
  },
  act: ({ host, hasMeshTools }) => {
    assert(host !== null, 'a simulated machine has no mesh interface');
    const files = [bytesOf('mesh/mesh.sh'), bytesOf('mesh/belt-mesh.service'), bytesOf('mesh/user-space.conf')];
    const [program, unit, userSpace] = files.map(({ length }) => length) as [number, number, number];
    const install = renderShell('bootstrap/mesh.sh', { program, unit, user_space: userSpace });
    const variables = { step: 'mesh', packages: PACKAGES, client: '', version: '' };
    const begin = hasMeshTools ? 'begin mesh\n' : packagesScript(host.packager === 'apt-get', variables, null);
    return { script: `${begin}${install}`, payload: files };
  },
};

const bytesOf = (name: string): Buffer => Buffer.from(readTemplate(name));
const checksumOf = (name: string): string => hash('sha256', bytesOf(name));
