import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import 'uplot/dist/uPlot.min.css';
import './page.css';
import { usePolled } from './answers.js';
import { askFindings, Notices, type Report, Verdict } from './findings.js';
import { session } from './gateway.js';
import { Login } from './login.js';
import { linkTo, type Route, useRoute } from './route.js';
import { CompareView } from './views/compare.js';
import { HealthView } from './views/health.js';
import { HistoryView } from './views/history.js';
import { KeysView } from './views/keys.js';
import { LeasesView } from './views/leases.js';
import { UsageView } from './views/usage.js';
import { UsersView } from './views/users.js';
import { WatchView } from './views/watch.js';

/** The views that one can go to from everywhere. */
const PLACES = [
  { view: 'health', name: 'Health' },
  { view: 'usage', name: 'Usage' },
  { view: 'keys', name: 'Keys' },
  { view: 'watch', name: 'Watch' },
  { view: 'leases', name: 'Leases' },
  { view: 'users', name: 'Users' },
] as const;

function WebUi() {
  const route = useRoute();
  const [needsLogin, setNeedsLogin] = useState(false);
  const [hasToken, setHasToken] = useState(session.token !== null);
  useEffect(() => session.whenRefused(() => setNeedsLogin(true)), []);
  const findings = usePolled(`${hasToken} ${needsLogin}`, askFindings);
  const logOut = (): void => {
    session.close();
    setHasToken(false);
    setNeedsLogin(true);
  };
  return (
    <>
      <a class="skip" href="#main">
        Skip to content
      </a>
      <header>
        <strong>kvorum</strong>
        <nav aria-label="Views">
          {PLACES.map(({ view, name }) => (
            <a key={view} href={linkTo(view)} aria-current={isAt(route, view) ? 'page' : undefined}>
              {name}
            </a>
          ))}
        </nav>
        {hasToken && !needsLogin && (
          <button type="button" onClick={logOut}>
            Log out
          </button>
        )}
      </header>
      <main id="main" tabIndex={-1}>
        <Verdict polled={findings} isOpen={isAt(route, 'health')} />
        {isAt(route, 'health') && <Notices report={findings.answer} />}
        {needsLogin ? (
          <Login
            done={() => {
              setHasToken(true);
              setNeedsLogin(false);
            }}
          />
        ) : (
          <View route={route} report={findings.answer} />
        )}
      </main>
    </>
  );
}

/** Whether a place, or what one comes to from it, is shown. */
function isAt({ view }: Route, place: string): boolean {
  const shown = view === '' ? 'health' : view;
  return shown === place || (place === 'keys' && ['key', 'history', 'compare'].includes(shown));
}

function View({ route, report }: { readonly route: Route; readonly report: Report | undefined }) {
  switch (route.view) {
    case 'usage':
      return <UsageView route={route} />;
    case 'keys':
    case 'key':
      return <KeysView route={route} />;
    case 'history':
      return <HistoryView route={route} />;
    case 'compare':
      return <CompareView route={route} />;
    case 'watch':
      return <WatchView prefix={route.key} />;
    case 'leases':
      return <LeasesView />;
    case 'users':
      return <UsersView />;
    default:
      return <HealthView report={report} />;
  }
}

render(<WebUi />, document.body);
