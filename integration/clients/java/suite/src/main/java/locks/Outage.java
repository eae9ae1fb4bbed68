package locks;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;

/** The scenario no-quorum of integration/clients/README.md. */
final class Outage {
    private static final String SCENARIO = "no-quorum";

    private Outage() {}

    static Result compare(Library library, Control control) throws Exception {
        if (library.missing() != null) {
            return new Result(library, SCENARIO, "not-run", library.missing());
        }
        List<String> proxy = answers(library, Endpoint.proxy(), control);
        if (proxy.isEmpty()) {
            return new Result(library, SCENARIO, "pass", "");
        }
        List<String> plain = answers(library, Endpoint.plain(), control);
        return new Result(library, SCENARIO, plain.containsAll(proxy) ? "pass" : "differs", "proxy: " + proxy + "; plain: " + plain);
    }

    /** The calls that returned instead of failing. */
    private static List<String> answers(Library library, Endpoint at, Control control) throws Exception {
        List<String> seen = new ArrayList<>();
        try (Stage stage = new Stage(library, at, control)) {
            Library.Lock held = stage.lock("A");
            Library.Lock free = stage.client("B").lock(stage.name + ":free", Stage.LONG);
            if (!held.acquire().yes()) {
                throw new IllegalStateException(library.name() + " did not get a free lock");
            }
            control.post("/begin-outage");
            attempt(seen, "acquire", () -> free.acquire().said());
            attempt(seen, "query", held::query);
            attempt(seen, "extend", () -> held.extend(Stage.LONG).said());
            attempt(seen, "release", () -> held.release().said());
            control.post("/end-outage");
        }
        return seen;
    }

    private static void attempt(List<String> seen, String name, Callable<String> call) {
        try {
            seen.add(name + " " + call.call());
        } catch (Exception e) {
            System.err.println(name + ": " + Transcript.describe(e));
        }
    }
}
