package harness;

import java.io.IOException;

/** Runs a task that copies from a stream, until the stream ends or fails. */
final class Background {
    interface Task {
        void run() throws IOException;
    }

    private Background() {}

    static Thread start(String name, Task task) {
        var thread = new Thread(() -> runUntilClosed(task), name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    private static void runUntilClosed(Task task) {
        try {
            task.run();
        } catch (IOException closed) {
            // The other end has gone, which is how these tasks end.
        }
    }
}
