/**
 * Before the first suite: the machine image, which takes a minute where it is not there yet, so that no suite's time
 * limit pays for it; and the end of cuts that an earlier run left. Machines download their runtime from this process.
 */
import { connect } from '../../drivers/docker/driver.ts';
import { ensureImage } from '../../drivers/docker/image.ts';
import { ensureOperatorFiles, ensureStockDisk } from '../vm/stock/images.ts';
import { ensureRuntimePackage, startMirror } from './npm-registry.ts';
import { healLeft } from './partition.ts';
import { OPTIONS, skipReason } from './stage.ts';

export default async function setup(): Promise<void> {
  if (skipReason !== null) return;
  await prepareEngine();
  process.env['npm_config_registry'] = (await startMirror()).url;
}

async function prepareEngine(): Promise<void> {
  await healLeft(connect(OPTIONS));
  const started = Date.now();
  // From packages: a registry behind a silent firewall is asked for minutes.
  const tag = await ensureImage(
    connect(OPTIONS),
    { ...OPTIONS, image_from: 'debootstrap' },
    AbortSignal.timeout(560_000),
    // Built on the default image, so this creates both.
    'debian-13-docker',
  );
  console.log(`machine image ${tag} is there after ${((Date.now() - started) / 1000).toFixed(1)} s`);
}

if (import.meta.main && skipReason === null) {
  await prepareEngine();
  ensureRuntimePackage();
  await ensureStockDisk();
  await ensureOperatorFiles();
}
