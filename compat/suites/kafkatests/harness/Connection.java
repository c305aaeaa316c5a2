package harness;

import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.SaslAuthenticateResponse;
import org.apache.kafka.common.requests.SaslHandshakeResponse;

/** A blocking connection to a broker on loopback. */
final class Connection implements Closeable {
    /** The password of every user that the harness adds. */
    static final String PASSWORD = "for-tests-only";

    final Socket socket;

    /** Logs in with PLAIN, unless the user is null. */
    Connection(int port, String user) throws IOException {
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        try {
            socket.setTcpNoDelay(true);
            socket.setSoTimeout(30_000);
            if (user != null) {
                logIn(user);
            }
        } catch (IOException failure) {
            socket.close();
            throw failure;
        }
    }

    static boolean accepts(int port) {
        try {
            new Connection(port, null).close();
            return true;
        } catch (IOException refused) {
            return false;
        }
    }

    <T extends AbstractResponse> T send(ApiMessage request, int version, Class<T> responseType) throws IOException {
        var header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "harness", 1);
        ByteBuffer body = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + body.remaining());
        frame.putInt(body.remaining());
        frame.put(body);
        socket.getOutputStream().write(frame.array());

        var input = new DataInputStream(socket.getInputStream());
        byte[] response = new byte[input.readInt()];
        input.readFully(response);
        return responseType.cast(AbstractResponse.parseResponse(ByteBuffer.wrap(response), header));
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }

    private void logIn(String user) throws IOException {
        send(new SaslHandshakeRequestData().setMechanism("PLAIN"), 1, SaslHandshakeResponse.class);

        byte[] credentials = ("\0" + user + "\0" + PASSWORD).getBytes(StandardCharsets.UTF_8);
        var request = new SaslAuthenticateRequestData().setAuthBytes(credentials);
        if (send(request, 1, SaslAuthenticateResponse.class).error() != Errors.NONE) {
            throw new IOException("failed to log in as " + user);
        }
    }
}
