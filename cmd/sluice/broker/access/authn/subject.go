package authn

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// attributeNames are the attribute types that RFC 2253 spells by name.
var attributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. The suffix makes encoding/asn1 read a SET.
type attributeSET []attribute

// subjectName formats a subject as Java's X500Principal does, because existing ACLs contain that spelling.
// pkix.Name.String differs: it reorders attributes and names other types.
func subjectName(cert *x509.Certificate) (string, error) {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &sets); err != nil {
		return "", fmt.Errorf("parse the certificate subject: %w", err)
	}
	var names []string
	for _, set := range slices.Backward(sets) {
		parts := make([]string, len(set))
		for i, a := range set {
			parts[i] = a.format()
		}
		names = append(names, strings.Join(parts, "+"))
	}
	return strings.Join(names, ","), nil
}

func (a attribute) format() string {
	name, named := attributeNames[a.Type.String()]
	if !named {
		name = a.Type.String()
	}
	var value string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &value); err != nil || !named || a.Value.Tag == asn1.TagNumericString {
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	first, end := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	text := []byte(name + "=")
	for i, c := range []byte(value) {
		switch {
		case c == 0:
			text = append(text, `\00`...)
		case i < first || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			text = append(text, '\\', c)
		default:
			text = append(text, c)
		}
	}
	return string(text)
}
