// Package keystore loads the private keys and certificates that Kafka's ssl.* settings name, for the broker and the
// command line. It reads JKS, PKCS12 and PEM. The content determines the format, because keytool writes PKCS12 whatever
// a file is called. Libraries do all decryption.
//
// Invariants:
//
//	K1  A failed reload changes nothing: a Source keeps its previous keys and CAs.
//	K2  A session that was authenticated by a client certificate cannot be resumed, so a removed CA stays removed.
//	K3  Errors contain neither passwords nor file contents.
//
// Goroutines: none. The owner of a Source calls Refresh.
package keystore
