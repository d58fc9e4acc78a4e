/** `belt sizes [SIZE]`: the types on offer, and what a size such as 512mb comes out as. */
import { unknownPrice } from '../../operations/orders/create-cost.ts';
import { listSizes } from '../../operations/machines/list-sizes.ts';
import { defineCommand } from '../command.ts';
import { flag, text } from '../options.ts';
import { LIST, showList } from '../views/list.ts';

export const command = defineCommand({
  positionals: { size: 'optional' },
  options: {
    ...LIST,
    region: text('Only list sizes available in these regions'),
    spot: flag('Show current spot prices if the cloud publishes them'),
  },
  examples: ['belt sizes 8192MB', 'belt -d ec2 sizes --spot --region eu-west-1'],
  async run(ctx, args) {
    const rows = await listSizes(ctx, args.size, args.region?.split(',') ?? [], args.spot);
    await showList(ctx, args, rows, {
      name: ({ type }) => type,
      columns: {
        SIZE: ({ size }) => size,
        DRIVER: ({ driver }) => driver,
        TYPE: ({ type }) => type,
        MEMORY: { figure: ({ memoryMb }) => memoryMb },
        'PRICE/H': { figure: ({ pricePerHour, driver }) => pricePerHour?.toFixed(4) ?? unknownPrice(driver) },
      },
    });
  },
});
