/** `belt ip RANGE`: addresses, one a line, in the order of the names. */
import { missingAddressError, machineAddresses } from '../../operations/machines/machine-addresses.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: { private: flag('Print private addresses') },
  examples: ['belt ip node2'],
  async run(ctx, args) {
    const rows = await machineAddresses(ctx, ctx.names(args.ranges), args.private);
    ctx.ui.report(
      rows.map(({ address: _, ...row }) => row),
      (ui) => rows.forEach(({ address }) => ui.line(address ?? '-')),
    );
    const error = missingAddressError(rows, args.private);
    if (error !== null) throw error;
  },
});
