// Shows a new access key together with everything else that a client needs: the endpoint, the region and the
// CA certificate.

import { copyable, openResult } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { saveFile } from '../save-file.ts';
import type { Session } from '../session.ts';

const CA_FILE = 'predastore-ca.pem';

interface NewKey {
  readonly access_key_id: string;
  readonly secret_access_key: string;
}

export function showCredentials(session: Session, title: string, key: NewKey): void {
  openResult(title, contentOf(session, key));
}

function contentOf(session: Session, key: NewKey): Child {
  const { region, endpoint } = session;
  const ca = endpoint.protocol === 'https:' ? session.ca : undefined;
  // The page cannot see the certificate of another origin, which may be that of a proxy.
  const needsCa = ca !== undefined && (endpoint.origin === location.origin || session.hasServiceEndpoint);
  const variables = {
    AWS_ACCESS_KEY_ID: key.access_key_id,
    AWS_SECRET_ACCESS_KEY: key.secret_access_key,
    AWS_ENDPOINT_URL: endpoint.origin,
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
  };
  const lines = [
    ...Object.entries(variables).map(
      ([name, value]) => `export ${name}='${value.replaceAll("'", "'\\''")}'\n`,
    ),
    ...(needsCa ? [`export AWS_CA_BUNDLE="$PWD/${CA_FILE}"\n`] : []),
  ];
  const file = `predastore-${key.access_key_id}.env`;
  const doubt =
    ca === undefined
      ? ''
      : 'Unless the endpoint has a certificate of its own, also set AWS_CA_BUNDLE to the CA certificate. ';
  const usage = needsCa
    ? 'Clients need the CA certificate to trust the endpoint. In the folder with both files, run:'
    : `${doubt}To use the credentials in a shell, run:`;
  return h(
    'div',
    {},
    h('p', {}, 'Save the secret now. The lists of keys do not show it.'),
    copyable('Access key', key.access_key_id),
    copyable('Secret', key.secret_access_key),
    copyable('Endpoint', endpoint.origin),
    copyable('Region', region),
    h(
      'div',
      { class: 'row' },
      button('Download credentials', () => saveFile(file, lines)),
      ca === undefined ? undefined : button('Download CA certificate', () => saveFile(CA_FILE, [ca])),
    ),
    h('p', {}, h('small', {}, usage), '\n', h('code', {}, `source ./${file}`)),
  );
}
