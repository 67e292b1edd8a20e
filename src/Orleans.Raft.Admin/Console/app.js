// The frame of the console: navigation, sign-in, and the refresh of the current page.
//
// Each file in the folder pages exports one page: { order, path, title, icon, needsStates, load(view), render(data, view) }.
// The view has the cluster's status, the caller's access, the parameters in the address, and functions to change them.
// A page with isManual is loaded again only when its parameters or the cluster's condition change, or while isChanging(data).
//
// Every figure is current, marked as old, or not shown. The status and the page's content are read in separate loops, because
// content may take long to fail while silos are away. Content keeps the time and the parameters with which it was read.

import * as modules from './pages.js';
import { h, keepingFocus, patch } from './dom.js';
import { get, hasToken, setToken } from './api.js';
import { capital, clock, duration } from './format.js';
import { closeDialog, empty, href, icon, tone } from './parts.js';

const refreshInterval = 3000;
const typingPause = 200;
const themeKey = 'orleans-raft-theme';
const pages = Object.values(modules).sort((left, right) => left.order - right.order);
const [side, main] = ['side', 'main'].map(id => document.getElementById(id));

// What was read longer ago than this is marked as old.
const oldAfter = 10000;

let page, needsToken;

// Of each loop: the last answer, the time at which it came, and the error of a later attempt.
const status = loop(() => Promise.all([get('status'), view.access ?? get('access')]), () => true, onStatus);
const content = loop(loadContent, () => !page.isManual || content.problem || page.isChanging?.(content.answer.data));

const view = {
  status: null,
  access: null,
  parameters: {},
  redraw: draw,
  refresh: () => [status, content].forEach(one => one.restart()),

  /** Changes parameters, with an entry in the browser's history. */
  go(changes) {
    location.hash = href(page.path, { ...view.parameters, ...changes });
  },

  /** Changes parameters without such an entry, as a filter does. */
  set(changes) {
    history.replaceState(null, '', href(page.path, { ...view.parameters, ...changes }));
    view.parameters = readAddress().parameters;
    if (page.isManual) {
      content.problem = null;
      content.restart(typingPause);
    }
    draw();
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
  closeDialog();
  [page, view.parameters, content.answer, content.problem] = [found, parameters, undefined, null];
  draw();
  if (!isFirst) {
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }

  // A status that is on its way is as good as a new one, which may take seconds.
  (view.access && !needsToken ? [content] : [status, content]).forEach(one => one.restart());
}

/** Reads something now and then, while isDue(). A slow answer never replaces that of a later start. */
function loop(read, isDue, onAnswer) {
  let round = 0, timer;
  const later = (step, delay) => { timer = setTimeout(() => document.hidden ? later(step, refreshInterval) : step(), delay); };
  const next = () => later(() => isDue() ? run() : next(), refreshInterval);
  const state = {
    restart(delay = 0) {
      round++;
      clearTimeout(timer);
      timer = setTimeout(run, delay);
    },
  };
  async function run() {
    const mine = round;
    const [{ value, reason }] = await Promise.allSettled([read()]);
    if (mine === round) {
      Object.assign(state, reason ? { problem: reason } : { answer: value, time: Date.now(), problem: null });
      onAnswer?.(value);
      draw();
      if (!needsToken) {
        next();
      }
    }
  }
  return state;
}

const conditionOf = now => JSON.stringify([now?.verdict, now?.groups.unavailable, now?.silos.map(silo => silo.state)]);

function onStatus(answer) {
  const before = view.status;
  needsToken = status.problem?.status === 401;
  [view.status, view.access] = answer ?? [view.status, view.access];

  // What a page has read before a silo left or returned may be wrong now.
  if (before && page.isManual && conditionOf(before) !== conditionOf(view.status)) {
    content.restart();
  }
}

async function loadContent() {
  const address = JSON.stringify(view.parameters);
  view.access ??= await get('access');
  return { address, data: await page.load(view) };
}

function draw() {
  const isLost = status.problem || Date.now() - status.time > oldAfter;
  const verdict = view.status && !needsToken ? isLost ? 'no answer' : view.status.verdict : null;
  document.title = [verdict !== 'healthy' && verdict && capital(verdict), page.title, 'Orleans.Raft'].filter(Boolean).join(' · ');
  keepingFocus(main, () => {
    patch(side, drawSide(verdict));
    patch(main, needsToken ? drawSignIn() : drawPage(isLost));
  });
}

function drawPage(isLost) {
  const problem = status.problem ?? content.problem;
  const isReady = content.answer && view.status && view.access;
  const isOfOther = isReady && page.isManual && content.answer.address !== JSON.stringify(view.parameters);
  const time = Math.min(content.time, status.time);
  const isOld = isReady && !isOfOther && (problem || Date.now() - time > oldAfter);
  const away = isLost ? [] : view.status?.silos.filter(silo => silo.state === 'dead' || silo.state === 'suspect').map(silo => silo.name) ?? [];
  const body = h(isOld && (problem || isLost || !page.isManual) ? 'div.page.stale' : 'div.page', { 'data-key': page.path },
    isReady ? page.render(content.answer.data, view) : empty(problem ? 'The content of this page is not known.' : 'Loading…'));

  // The filters stay while the user types. What the previous search has found does not.
  body.querySelectorAll(isOfOther ? '.scroll, .empty, .pager, [role=status]' : ':not(*)').forEach((found, place) =>
    found.replaceWith(place > 0 ? '' : empty(problem ? 'The result is not known.' : 'Searching…')));
  return [
    h('div', { role: 'alert' }, problem && drawProblem(problem, isLost)),
    h('div', { id: 'caveats' },
      isOld && h('p.notice.warn', `What you see was read at ${clock(time)}, ${duration(time, Date.now())} ago, and may have changed. `,
        h('button', { type: 'button', onclick: view.refresh }, 'Read again')),
      away.length > 0 && page.path && h('p.notice.warn', `No answer from ${away.join(', ')}. The figures leave out what only ${away.length > 1 ? 'they know' : 'it knows'}.`)),
    body,
  ];
}

// During an outage, a request's error names the group that it happened to wait for. The status says what the outage means.
function drawProblem(problem, isLost) {
  const { verdict, headline, summary } = view.status ?? {};
  return isLost || verdict !== 'unavailable' || problem.status < 500 ? h('p.notice.bad', problem.message)
    : h('div.notice.bad',
      h('p', h('b', headline?.effect ?? summary), ' ', h('a', { href: '#/' }, 'What to do')),
      h('details', h('summary', 'The error of this page'), problem.message));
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
  [view.status, view.access, content.answer, content.problem] = [null, null, undefined, null];
  view.refresh();
}

function switchTheme() {
  const root = document.documentElement.dataset;
  const isDark = root.theme ? root.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  localStorage.setItem(themeKey, root.theme = isDark ? 'light' : 'dark');
}

document.documentElement.dataset.theme = localStorage.getItem(themeKey) ?? '';
document.getElementById('skip').onclick = () => main.focus();
addEventListener('hashchange', navigate);
document.addEventListener('visibilitychange', () => document.hidden || status.restart());
navigate();

// Figures also grow old while no answer comes.
setInterval(draw, refreshInterval);
