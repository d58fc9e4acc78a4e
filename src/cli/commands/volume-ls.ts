/** `belt volume ls [RANGE]`: the volumes and bind mounts whose only copy is on a node. */
import { EXIT } from '../../errors.ts';
import { listVolumes } from '../../operations/volumes/list-volumes.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';
import { LIST, showList } from '../views/list.ts';
import { formatBytes } from '../../range/bytes.ts';

export const command = defineCommand({
  positionals: { ranges: 'any' },
  options: { ...LIST, all: { alias: 'a', ...flag('Also show empty, disposable and network volumes') } },
  examples: ['belt volume ls', "belt volume ls --all 'node[1:3]'", 'belt volume ls --sort bytes- --json'],
  async run(ctx, args) {
    const { volumes, incomplete } = await listVolumes(ctx, args.ranges.length === 0 ? null : ctx.names(args.ranges));
    const shown = volumes.filter(({ status }) => args.all || status === 'protected');
    const hidden = volumes.length - shown.length;
    await showList(ctx, args, shown, {
      columns: {
        NODE: ({ node }) => node,
        VOLUME: ({ type, name }) => (type === 'anonymous' ? name.slice(0, 12) : name),
        TYPE: ({ type, disk }) => (disk === undefined ? type : 'disk'),
        SIZE: ({ bytes }) => (bytes === null ? null : formatBytes(bytes)),
        USERS: ({ users }) => users.join(','),
        STATUS: ({ status }) => status,
        COPY: ({ copy }) => copy,
      },
      wide: { REPORTED: ({ reportedAt }) => reportedAt, BACKUP: ({ backupAt }) => backupAt },
    });
    if (hidden > 0) ctx.ui.note(`Not shown: ${hidden} empty, disposable or network volumes. Use --all to list them.`);
    return incomplete.length === 0 ? EXIT.done : EXIT.partly;
  },
});
