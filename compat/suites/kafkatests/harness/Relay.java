package harness;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.function.Supplier;

/** Stands for a principal builder: it logs each plaintext connection in as a user, and then copies its bytes. */
final class Relay implements Closeable {
    private final ServerSocket listener;
    private final int target;
    private final Supplier<String> user;

    Relay(int port, int target, Supplier<String> user) throws IOException {
        this.target = target;
        this.user = user;
        listener = new ServerSocket(port, 100, InetAddress.getLoopbackAddress());
        Background.start("relay on port " + port, this::accept);
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }

    private void accept() throws IOException {
        while (true) {
            Socket client = listener.accept();
            Background.start("relay of requests", () -> serve(client));
        }
    }

    private void serve(Socket client) throws IOException {
        try (client; Socket broker = new Connection(target, user.get()).socket) {
            client.setTcpNoDelay(true);
            broker.setSoTimeout(0);
            Background.start("relay of responses", () -> copy(broker, client));
            copy(client, broker);
        }
    }

    private static void copy(Socket from, Socket to) throws IOException {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        }
    }
}
