/** The clouds that `reach.integration.test.ts` leaves out, because each case boots a machine. */
import { describe, vi } from 'vitest';

import { EVERY_CLOUD } from '../../clouds/every-cloud.ts';
import { testKeysOn } from './on-cloud.ts';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

describe.for(Object.keys(EVERY_CLOUD).filter((cloud) => cloud !== 'hetzner'))('on %s', (cloud) => testKeysOn(cloud));
