import { useState } from 'preact/hooks';
import { Problem } from './answers.js';
import { logIn } from './gateway.js';

/** Asks for name and password; `done` is told when the server has accepted them. */
export function Login({ done }: { readonly done: () => void }) {
  const [error, setError] = useState<Error>();
  const [isWaiting, setIsWaiting] = useState(false);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const fields = new FormData(form);
    setIsWaiting(true);
    try {
      await logIn(String(fields.get('name')), String(fields.get('password')));
      done();
    } catch (reason) {
      setError(reason as Error);
    }
    setIsWaiting(false);
  };
  return (
    <form
      class="login panel"
      onSubmit={(event) => {
        event.preventDefault();
        void submit(event.currentTarget);
      }}
    >
      <h1>Log in</h1>
      <p class="soft">Authentication is enabled. Log in as an etcd user.</p>
      <label>
        User name
        <input name="name" autocomplete="username" required />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      {error !== undefined && <Problem error={error} />}
      <button type="submit" disabled={isWaiting}>
        Log in
      </button>
    </form>
  );
}
