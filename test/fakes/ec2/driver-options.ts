/** Connects the EC2 driver to a fake. */
import * as v from 'valibot';

import { Ec2Options } from '../../../drivers/ec2/options.ts';

/** Returns validated driver options with credentials that the fake accepts. `overrides` overrides them. */
export const fakeEc2Options = (
  endpoint: string,
  overrides: Partial<v.InferInput<typeof Ec2Options>> = {},
): Ec2Options =>
  v.parse(Ec2Options, {
    access_key_id: 'AKIAFAKE',
    secret_access_key: 'x',
    region: 'eu-west-1',
    regions: ['eu-west-1'],
    endpoint,
    allow_from: ['203.0.113.7'],
    ...overrides,
  });
