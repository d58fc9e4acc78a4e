/** The tag that records which image a machine was recreated from, since clouds report their own image names. Pure. */
import { hash } from 'node:crypto';

import type { Machine } from '../../machines/machine.ts';

export const IMAGE_TAG = 'belt.image';

export function imageHash(image: string): string {
  return hash('sha256', image).slice(0, 16);
}

/** Whether a machine has that image, by the cloud's name or by the requested name. */
export function usesImage({ image, tags }: Pick<Machine, 'image' | 'tags'>, wanted: string): boolean {
  return image === wanted || tags[IMAGE_TAG] === imageHash(wanted);
}
