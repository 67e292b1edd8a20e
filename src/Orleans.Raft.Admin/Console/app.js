// The frame of the console: navigation, sign-in, and the refresh of the current page.
//
// Each file in the folder pages exports one page: { order, path, title, icon, needsStates, load(view), render(data, view) }.
// The view has the cluster's status, the caller's access, the parameters in the address, and functions to change them.
// A page with isManual is loaded again only when its parameters change.

import * as modules from './pages.js';
import { h, patch } from './dom.js';
import { get, hasToken, setToken } from './api.js';
import { capital, clock } from './format.js';
import { empty, href, icon, tone } from './parts.js';

const refreshInterval = 3000;
const typingPause = 200;
const themeKey = 'orleans-raft-theme';
const pages = Object.values(modules).sort((left, right) => left.order - right.order);
const [side, main] = ['side', 'main'].map(id => document.getElementById(id));

let page, data, problem, needsToken, timer;

// Counts the loads, so that a slow answer never replaces a newer one.
let round = 0;

const view = {
  status: null,
  access: null,
  parameters: {},
  redraw: draw,
  refresh: () => load(true),

  /** Changes parameters, with an entry in the browser's history. */
  go(changes) {
    location.hash = href(page.path, { ...view.parameters, ...changes });
  },

  /** Changes parameters without such an entry, as a filter does. */
  set(changes) {
    history.replaceState(null, '', href(page.path, { ...view.parameters, ...changes }));
    view.parameters = readAddress().parameters;
    draw();
    if (page.isManual) {
      round++;
      schedule(typingPause, true);
    }
  },
};

function readAddress() {
  const [, path, parameters] = /^#?\/?([^?]*)\??(.*)$/.exec(location.hash);
  return { found: pages.find(one => one.path === path) ?? pages[0], parameters: Object.fromEntries(new URLSearchParams(parameters)) };
}

// The link of 'orleans-raft console' has the token, which must not stay in the address bar.
function takeToken() {
  if (location.hash.startsWith('#token=')) {
    setToken(new URLSearchParams(location.hash.slice(1)).get('token'));
    view.access = null;
    history.replaceState(null, '', '#/');
  }
}

function navigate() {
  takeToken();
  const { found, parameters } = readAddress();
  const isFirst = !page;
  [page, view.parameters, data, problem] = [found, parameters, undefined, null];
  draw();
  if (!isFirst) {
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  load(true);
}

function schedule(delay, isAsked) {
  clearTimeout(timer);
  timer = setTimeout(() => document.hidden ? schedule(refreshInterval, isAsked) : load(isAsked), delay);
}

async function load(isAsked) {
  const mine = ++round;
  clearTimeout(timer);
  const isDue = isAsked || !page.isManual || problem;
  const [status, access, content] = await Promise.allSettled([get('status'), view.access ?? get('access'), isDue ? page.load(view) : data]);
  if (mine !== round) {
    return;
  }
  const failure = [status, access, content].find(one => one.reason)?.reason;
  [view.status, view.access, data] = [status.value ?? view.status, access.value ?? view.access, content.value ?? data];
  [problem, needsToken] = [failure && { message: failure.message, isStale: !status.value }, failure?.status === 401];
  draw();
  if (!needsToken) {
    schedule(refreshInterval, false);
  }
}

function draw() {
  const verdict = view.status && !needsToken ? problem?.isStale ? 'no answer' : view.status.verdict : null;
  document.title = [verdict !== 'healthy' && verdict && capital(verdict), page.title, 'Orleans.Raft'].filter(Boolean).join(' · ');
  patch(side, drawSide(verdict));
  patch(main, needsToken ? drawSignIn() : [
    h('div', { role: 'alert' }, problem && h('p.notice.bad', problem.message, problem.isStale && view.status && ` What you see is from ${clock(view.status.time)}.`)),
    h(problem?.isStale ? 'div.page.stale' : 'div.page', { 'data-key': page.path },
      data !== undefined && view.status && view.access ? page.render(data, view) : !problem && empty('Loading…')),
  ]);
}

const drawSide = verdict => [
  h('a.brand', { href: '#/' }, h('img', { src: 'icon.svg', alt: '' }), h('span', 'Orleans.Raft', h('small', view.status?.serviceId))),
  h('nav', { 'aria-label': 'Pages' }, view.access && !needsToken && pages.filter(one => !one.needsStates || view.access.canReadStates).map(one =>
    h('a', { href: href(one.path), 'aria-current': one === page && 'page' }, icon(one.icon), one.title))),
  h('div.foot',
    h('div', { role: 'status' }, verdict && h(`a.badge.${verdict === 'no answer' ? 'bad' : tone(verdict)}`, { href: '#/' }, capital(verdict))),
    h('p.soft.minor', verdict && `From ${view.status.answeredBy} at ${clock(view.status.time)}`),
    h('div.actions',
      h('button.quiet', { type: 'button', id: 'theme', 'aria-label': 'Switch between light and dark', onclick: switchTheme }, icon('M20 14.5A8 8 0 0 1 9.5 4 8 8 0 1 0 20 14.5z')),
      hasToken() && !needsToken && h('button.quiet', { type: 'button', onclick: () => signIn(null) }, 'Sign out'))),
];

const drawSignIn = () => h('form.card.sign-in', { onsubmit: event => { event.preventDefault(); signIn(event.target.token.value.trim()); } },
  h('h1', 'Sign in'),
  h('p.soft', 'This cluster requires a token. It is kept only until you close this tab.'),
  h('p.soft', 'On a silo\'s machine, ', h('code', 'orleans-raft console'), ' prints a link that signs you in.'),
  h('label', 'Token', h('input', { id: 'token', type: 'password', required: true, pattern: '\\s*[!-~]+\\s*', autocomplete: 'current-password', autofocus: true })),
  hasToken() && h('p.notice.bad', { role: 'alert' }, 'The token was not accepted.'),
  h('button.primary', 'Sign in'));

function signIn(token) {
  setToken(token);
  [view.status, view.access, data] = [null, null, undefined];
  load(true);
}

function switchTheme() {
  const root = document.documentElement.dataset;
  const isDark = root.theme ? root.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  localStorage.setItem(themeKey, root.theme = isDark ? 'light' : 'dark');
}

document.documentElement.dataset.theme = localStorage.getItem(themeKey) ?? '';
document.getElementById('skip').onclick = () => main.focus();
addEventListener('hashchange', navigate);
navigate();
