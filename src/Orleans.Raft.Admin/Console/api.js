// Calls the HTTP API of the silo that served the page. The token lives only as long as the browser tab.

const tokenKey = `orleans-raft-token ${location.pathname}`;

export const hasToken = () => sessionStorage.getItem(tokenKey) !== null;

/** Without a token, it also forgets what was read with the last one. */
export function setToken(token) {
  Object.keys(sessionStorage).filter(key => !token && key.startsWith('orleans-raft-')).forEach(key => sessionStorage.removeItem(key));
  if (token) {
    sessionStorage.setItem(tokenKey, token);
  }
}

export const get = (route, parameters = {}) => send(`${route}?${query(parameters)}`, { signal: AbortSignal.timeout(20000) });
export const post = (route, body = {}) => send(route, { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(120000) });

/** Sends bytes as the body, and the arguments in the query string. */
export const postBytes = (route, parameters, body) => send(`${route}?${query(parameters)}`, { method: 'POST', body, signal: AbortSignal.timeout(120000) });

/** A parameter whose value is the empty text, which would otherwise be left out. */
export const emptyText = { toString: () => '' };

/** A query string without the parameters that are null or empty. An array repeats its parameter. */
export const query = parameters => new URLSearchParams(Object.entries(parameters)
  .flatMap(([name, values]) => [values].flat().map(value => [name, value])).filter(([, value]) => value != null && value !== '')).toString();

export const groupRoute = group => `groups/${encodeURIComponent(group.family)}/${group.index}`;
export const siloRoute = name => `silos/${encodeURIComponent(name)}`;

async function send(route, options) {
  const doubt = ' The outcome is unknown: check the cluster before you try again.';
  let response, text;
  try {
    const headers = { 'Content-Type': 'application/json', ...hasToken() && { Authorization: `Bearer ${sessionStorage.getItem(tokenKey)}` } };
    response = await fetch(`api/v1/${route}`, { ...options, headers, redirect: 'error' });
    text = await response.text();
  } catch (error) {
    throw new Error(error.name === 'TimeoutError' && !options.method ? 'The answer has taken too long.' : `The silo that serves this page does not answer.${options.method ? doubt : ' Any other silo can serve the console.'}`);
  }
  const answer = response.headers.get('Content-Type')?.includes('json') ? JSON.parse(text, keepDigits) : null;
  if (response.ok) {
    return answer;
  }
  const isUnknown = options.method && (answer?.outcome ? answer.outcome === 'unknown' : response.status >= 500);
  throw Object.assign(new Error((answer?.detail ?? `The server answered with status ${response.status}.`) + (isUnknown ? doubt : '')), { status: response.status });
}

// A state's 64-bit numbers do not fit into JavaScript's.
const keepDigits = (_, value, context) =>
  typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && JSON.rawJSON ? JSON.rawJSON(context.source) : value;
