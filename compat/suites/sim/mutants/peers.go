package main

// peerMutants each weaken the encryption between nodes.
var peerMutants = []mutant{
	inTransport("the proofs omit the dialler's version", "handshake", "mac.Write(h[:])", "mac.Write(h[5:helloSize-4])", "TestDowngradeIsRejected"),
	inTransport("the proofs omit the TLS session", "encrypt", "p.channel = channel", "_ = channel", "TestRelayIsRejected"),
	inTransport("any proof of the dialler passes", "handshake", "hmac.Equal(proof[:], want[:])", "len(want) > 0", "TestEncryptionNeedsTheSecret"),
	inTransport("any proof of the acceptor passes", "handshake", "!hmac.Equal(verdict[1:], want[:])", "len(want) == 0", "TestEncryptionNeedsTheSecret"),
	inTransport("claiming to be old always gets clear text", "clear_text", "p.noOlderRelease || version", "version", "TestFinalizationEndsClearText"),
}

func inTransport(name, file, old, replacement, test string) mutant {
	const pkg = "replica/transport"
	return mutant{name: "peers: " + name, file: pkg + "/" + file + ".go", old: old, new: replacement, by: direct(pkg, test)}
}
