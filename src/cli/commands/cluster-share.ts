/** `belt cluster export|import` shares a cluster with a colleague, in a file encrypted for them. */
import { writeExport } from '../../operations/cluster/export-file.ts';
import { exportScript, readExport } from '../requests/export.ts';
import { exportCluster, importCluster } from '../../operations/cluster/share-cluster.ts';
import { ownRecipient } from '../../operations/keys/own-identity.ts';
import { counted, minuteOf } from '../output/document.ts';
import { defineCommand } from '../command.ts';
import { flag, text } from '../options.ts';

export const exportFile = defineCommand({
  positionals: { file: 'one' },
  options: {
    to: {
      type: 'string',
      array: true,
      requiresArg: true,
      describe: 'age public key (age1…) that can decrypt the file (repeatable)',
    },
    name: text('Name of the operator to issue a certificate for (default: the file name)'),
    'with-keys': flag('Include the CA, SSH, backup and cloud keys, which cannot be revoked'),
  },
  examples: [
    'belt cluster export alice.age --to age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p',
    'belt cluster export - --name bob --to age1… --with-keys > bob.age',
  ],
  async run(ctx, { file: fileArg, to = [], name, 'with-keys': withKeys }) {
    const { file, request } = await readExport(ctx, { file: fileArg, to, name, withKeys });
    const { encrypted, ...summary } = await exportCluster(ctx, request);
    if (file === null) ctx.ui.raw('stdout', encrypted);
    else {
      writeExport(ctx, file, encrypted);
      ctx.ui.report({ cluster: ctx.clusterName, file, ...summary }, (ui) => {
        const until = minuteOf(summary.notAfter);
        ui.text(
          `Exported ${counted(summary.machines, 'machine')} to ${file} for operator ${summary.operator}, valid until ${until}`,
        );
      });
    }
    if (summary.leftOut.length > 0)
      ctx.ui.note(`Not included: ${summary.leftOut.join(', ')}. Use --with-keys to include secrets.`);
    ctx.ui.note(
      `To revoke this access, run: belt ${withKeys ? 'access lock-out' : `certs revoke ${summary.operator}`}`,
    );
  },
});

export const recoveryScript = defineCommand({
  examples: ['belt backup script > recover.sh'],
  run: async (ctx) => ctx.ui.raw('stdout', await exportScript(ctx)),
});

export const importFile = defineCommand({
  positionals: { file: 'optional' },
  options: { identity: text('File with the age secret key, or - for stdin (default: your own key)') },
  examples: [
    'belt cluster import',
    'belt cluster import alice.age',
    'belt cluster import alice.age --identity - < key',
  ],
  async run(ctx, { file, identity }) {
    if (file === undefined) {
      const recipient = await ownRecipient(ctx);
      ctx.ui.report({ recipient }, (ui) => ui.line(recipient));
      return ctx.ui.note(
        'This is your public key. Ask an operator to add it to members in the cluster file, or to run: belt cluster export FILE --to KEY',
      );
    }
    const { cluster, folder, machines } = await importCluster(ctx, file, identity);
    ctx.ui.report({ cluster, folder, machines }, (ui) =>
      ui.line(`Imported cluster ${cluster} with ${counted(machines, 'machine')} and switched to it`),
    );
  },
});
