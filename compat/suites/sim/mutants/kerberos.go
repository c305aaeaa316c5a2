package main

// kerberosMutants each turn off one check of a Kerberos login.
var kerberosMutants = []mutant{
	unchecked("the protocol version", "exchange", "request.Version != protocolVersion", "TestTicketChecks"),
	unchecked("the service's length", "acceptor", "len(sealed.Service.Bytes) >", "TestTicketChecks"),
	unchecked("the encryption type", "key", "keyTypes[id].size == 0", "TestTicketChecks"),
	unchecked("a key's length", "key", "len(raw.KeyValue) != keyTypes[raw.KeyType].size", "TestTicketChecks"),
	unchecked("a ciphertext's length", "key", "len(sealed) <=", "TestTicketChecks"),
	unchecked("the invalid flag", "acceptor", "t.Flags.At(flagInvalid) == 1", "TestTicketChecks"),
	unchecked("the anonymous flag", "acceptor", "t.Flags.At(flagAnonymous) == 1", "TestTicketChecks"),
	unchecked("the path of realms", "transit", "!permitted", "TestUncheckedPaths"),
	unchecked("the ticket's start", "acceptor", "start.After(", "TestTicketChecks"),
	unchecked("the ticket's end", "acceptor", "t.End.Before(", "TestTicketChecks"),
	unchecked("the claimed name", "exchange", "!claimed.equal(x.client)", "TestTicketChecks"),
	unchecked("the checksum's type", "exchange", "proof.Cksum.CksumType != gssChecksumType", "TestTicketChecks"),
	unchecked("the checksum's length", "exchange", "len(proof.Cksum.Checksum) <", "TestTicketChecks"),
	unchecked("a fast clock", "exchange", "proof.CTime.After(", "TestTicketChecks"),
	unchecked("a slow clock", "exchange", "proof.CTime.Before(", "TestTicketChecks"),
	unchecked("the PAC's signature", "account", "!isSigned(parsed, service)", "TestAccountNames"),
	unchecked("a computer's name", "account", "len(client.Components) == 1", "TestAccountNames"),
	unchecked("a replay", "replays", "seen {", "TestReplayIsRejected"),
	unchecked("a forgotten time", "replays", "created.Unix() <= logins.forgotten", "TestFloodPermitsNoReplay"),
	unchecked("a token's direction", "token", "sender(token[2]&1) != from", "TestChoiceChecks"),
	unchecked("a token's signature", "token", "!hmac.Equal(", "TestChoiceChecks"),
	unchecked("a sealed token's header", "token", "!intact", "TestChoiceChecks"),
	unchecked("the security layer", "exchange", "choice[0] != noLayer[0]", "TestChoiceChecks"),
	unchecked("the KDC's nonce", "kdc", "body.Nonce != request.Body.Nonce", "TestClientFailures"),
	inKerberos("the realm that a client claims is believed", "principal", "p.Realm == other.Realm", "true", "TestTicketChecks"),
	inKerberos("every key of the keytab is used", "keytab", "if e.owner.equal(owner)", "if true", "TestTicketChecks"),
	inKerberos("a failed decryption is ignored", "key", "return plain, err == nil", "return plain, true || err == nil", "TestTicketChecks"),
}

func inKerberos(name, file, old, replacement, test string) mutant {
	const pkg = "cmd/sluice/broker/access/kerberos"
	return mutant{name: "kerberos: " + name, file: pkg + "/" + file + ".go", old: old, new: replacement, by: direct(pkg, test)}
}

// unchecked makes the condition false that begins with a text.
func unchecked(subject, file, condition, test string) mutant {
	return inKerberos(subject+" is not checked", file, condition, "false && "+condition, test)
}
