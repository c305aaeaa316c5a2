// An OpenID Connect provider for the console's tests. Its argument is a JSON object with the fields below. Each account
// has the claims of its ID token. Those under "forged" replace claims that the provider would never get wrong.
// It prints every code and token that it issues, so that a test can search the logs for them.
import { generateKeyPairSync, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import Provider from 'oidc-provider';

const { issuer, keystore, clients, accounts } = JSON.parse(process.argv.at(-1));
// Generating a key can take seconds on a busy machine, and a broker does not wait that long for a token.
const newKey = () => generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
const privateKey = newKey();
const unpublishedKey = Object.values(accounts).some((account) => account.foreignKey) && newKey();
const provider = new Provider(issuer, {
  clients,
  jwks: { keys: [privateKey.export({ format: 'jwk' })] },
  cookies: { keys: ['test'] },
  pkce: { required: () => true },
  claims: { openid: ['sub'], profile: ['preferred_username', 'groups'], email: ['email', 'email_verified'] },
  conformIdTokenClaims: false,
  expiresWithSession: () => false, // Each login gets a new grant, which must not revoke the code of another tab.
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ ...accounts[sub], sub }) }),
  async loadExistingGrant({ oidc }) { // There is no consent page.
    const grant = new provider.Grant({ clientId: oidc.client.clientId, accountId: oidc.session.accountId });
    grant.addOIDCScope('openid profile email');
    await grant.save();
    return grant;
  },
});
provider.on('authorization_code.saved', (code) => console.log('issued', code.jti));
provider.on('server_error', (_, error) => console.log(error));

provider.use(async (ctx, next) => {
  await next();
  if (!ctx.body?.id_token) return;
  const [header, payload] = ctx.body.id_token.split('.');
  const claims = JSON.parse(Buffer.from(payload, 'base64url'));
  const { forged, foreignKey } = accounts[claims.sub] ?? {};
  if (forged || foreignKey) {
    const key = foreignKey ? unpublishedKey : privateKey;
    const signed = `${header}.${Buffer.from(JSON.stringify({ ...claims, ...forged })).toString('base64url')}`;
    ctx.body.id_token = `${signed}.${sign('sha256', Buffer.from(signed), key).toString('base64url')}`;
  }
  console.log('issued', ctx.body.id_token.split('.')[1]);
  console.log('issued', ctx.body.access_token);
});

const serve = provider.callback();
const pem = readFileSync(keystore);
const { hostname, port } = new URL(issuer);
createServer({ key: pem, cert: pem }, async (request, response) => {
  if (!request.url.startsWith('/interaction/')) return serve(request, response);
  if (request.method === 'POST') {
    const accountId = new URLSearchParams(await text(request)).get('user');
    return provider.interactionFinished(request, response, { login: { accountId } });
  }
  response.setHeader('Content-Type', 'text/html');
  return response.end('<link rel="icon" href="data:,"><main><form method="post">Test provider <input name="user"><button>Continue</button></form></main>');
}).listen(port, hostname, () => console.log('listening'));

// The provider ends with the test, even if that is killed.
process.stdin.on('end', () => process.exit()).resume();
