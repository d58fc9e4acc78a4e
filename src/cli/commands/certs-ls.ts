/** `belt certs ls`: every certificate that is known, and how it stands. */
import { listCertificates, certificateStatus } from '../../operations/certs/certificates.ts';
import { minuteOf } from '../output/document.ts';
import { expiryProblems } from '../../workspace/expiry.ts';
import { defineCommand } from '../command.ts';
import { LIST, showList } from '../views/list.ts';
import { TOKEN_PREFIX } from '../../planning/tokens/grant.ts';
import { problemLine } from '../../planning/problems/problem.ts';
import { rotationProblems } from '../../operations/certs/problems.ts';

export const command = defineCommand({
  options: LIST,
  examples: ['belt certs ls'],
  async run(ctx, args) {
    const { certificates, now } = await listCertificates(ctx);
    await showList(ctx, args, certificates, {
      columns: {
        NAME: ({ name }) => name,
        ROLE: ({ role, name }) =>
          name?.startsWith('reader.') === true ? 'reader' : name?.startsWith(TOKEN_PREFIX) ? 'deployer' : role,
        EXPIRES: ({ notAfter }) => minuteOf(notAfter),
        STATUS: (one) => certificateStatus(one, now),
        SERIAL: ({ serial }) => serial,
      },
    });
    const { files } = ctx.cluster();
    for (const problem of [...expiryProblems(files, now), ...rotationProblems(files)])
      ctx.ui.warn(problemLine(problem));
  },
});
