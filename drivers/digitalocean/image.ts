/** Validates the droplet image before anything is created. */
import { isBeltError } from '../../src/errors.ts';
import type { Problem } from '../../src/provision/driver.ts';
import type { DigitalOceanApi } from './api.ts';
import { ANOTHER_IMAGE, IMAGE } from './errors.ts';

/** Reports a missing image. If the token cannot read images, the create call reports it instead. */
export async function imageProblems(api: DigitalOceanApi, image: string, signal: AbortSignal): Promise<Problem[]> {
  try {
    if ((await api.find(`images/${encodeURIComponent(image)}`, signal)) !== null) return [];
  } catch (error) {
    if (isBeltError(error, 'driver_auth')) return [];
    throw error;
  }
  const slip = { typed: image, meant: IMAGE };
  return [{ key: 'image', message: `DigitalOcean has no image '${image}'`, hint: ANOTHER_IMAGE, slip }];
}
