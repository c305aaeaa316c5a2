package kerberostest

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// KDC serves every realm and user, and the service kafka on every host. It requires pre-authentication with key version 1.
type KDC struct {
	Rotations  atomic.Int32 // of the services' keys
	Requests   atomic.Int32
	WrongNonce atomic.Bool
	// ServiceRealm, if set, is the only realm that has the service.
	ServiceRealm atomic.Pointer[string]

	clock clock.Clock
}

// StartKDC serves until the test ends.
func StartKDC(t testing.TB, l net.Listener, c clock.Clock) *KDC {
	k := &KDC{clock: c}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			k.serve(conn)
		}
	})

	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	return k
}

func (k *KDC) serve(conn net.Conn) {
	defer conn.Close()
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	request := make([]byte, size)
	if _, err := io.ReadFull(conn, request); err != nil {
		return
	}

	k.Requests.Add(1)
	var login messages.ASReq
	var further messages.TGSReq
	if login.Unmarshal(request) == nil {
		_, _ = conn.Write(counted(4, k.logIn(login.KDCReqFields)))
	} else if further.Unmarshal(request) == nil {
		_, _ = conn.Write(counted(4, k.grant(further.KDCReqFields)))
	}
}

func fullName(name types.PrincipalName, realm string) string {
	return name.PrincipalNameString() + "@" + realm
}

func reject(r messages.KDCReqFields, code int32) []byte {
	rejection := messages.NewKRBError(r.ReqBody.SName, r.ReqBody.Realm, code, "")
	return must(rejection.Marshal())
}

func (k *KDC) logIn(r messages.KDCReqFields) []byte {
	var stamp types.EncryptedData
	if len(r.PAData) == 0 || stamp.Unmarshal(r.PAData[0].PADataValue) != nil {
		return reject(r, errorcode.KDC_ERR_PREAUTH_REQUIRED)
	}

	client := fullName(r.ReqBody.CName, r.ReqBody.Realm)
	key := Key{Principal: client, Version: 1, Type: r.ReqBody.EType[0]}.Value()
	if _, err := crypto.DecryptEncPart(stamp, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP); err != nil {
		return reject(r, errorcode.KDC_ERR_PREAUTH_FAILED)
	}
	reply := messages.ASRep{KDCRepFields: k.issue(r, client, key, keyusage.AS_REP_ENCPART)}
	return must(reply.Marshal())
}

func (k *KDC) grant(r messages.KDCReqFields) []byte {
	var presented messages.APReq
	if presented.Unmarshal(r.PAData[0].PADataValue) != nil {
		return reject(r, errorcode.KRB_AP_ERR_MSG_TYPE)
	}
	if presented.Ticket.Decrypt(KeyOf("krbtgt/"+r.ReqBody.Realm+"@"+presented.Ticket.Realm, 1).Value()) != nil {
		return reject(r, errorcode.KRB_AP_ERR_NOT_US)
	}

	granting := presented.Ticket.DecryptedEncPart
	if presented.DecryptAuthenticator(granting.Key) != nil || presented.Authenticator.CRealm != granting.CRealm {
		return reject(r, errorcode.KRB_AP_ERR_BADMATCH)
	}
	if service := r.ReqBody.SName.NameString[0]; service != "kafka" && service != "krbtgt" {
		return reject(r, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN)
	}

	if only := k.ServiceRealm.Load(); only != nil && r.ReqBody.SName.NameString[0] == "kafka" && r.ReqBody.Realm != *only {
		return reject(r, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN)
	}

	client := fullName(granting.CName, granting.CRealm)
	reply := messages.TGSRep{KDCRepFields: k.issue(r, client, granting.Key, keyusage.TGS_REP_ENCPART_SESSION_KEY)}
	return must(reply.Marshal())
}

func (k *KDC) issue(r messages.KDCReqFields, client string, replyKey types.EncryptionKey, usage uint32) messages.KDCRepFields {
	service := KeyOf(fullName(r.ReqBody.SName, r.ReqBody.Realm), 1)
	if r.ReqBody.SName.NameString[0] == "kafka" {
		service.Version += int(k.Rotations.Load())
	}

	a := NewAttempt(client, service, k.clock.Now())
	body := messages.EncKDCRepPart{
		Key: a.Ticket.Key, Nonce: r.ReqBody.Nonce, Flags: a.Ticket.Flags, AuthTime: a.Ticket.AuthTime, EndTime: a.Ticket.EndTime,
		SRealm: r.ReqBody.Realm, SName: r.ReqBody.SName,
	}
	if k.WrongNonce.Load() {
		body.Nonce++
	}
	return messages.KDCRepFields{
		PVNO: 5, MsgType: r.MsgType + 1, CRealm: a.Ticket.CRealm, CName: a.Ticket.CName, Ticket: a.sealedTicket(),
		EncPart: must(crypto.GetEncryptedData(must(body.Marshal()), replyKey, usage, 0)),
	}
}
