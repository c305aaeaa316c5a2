package network

import (
	"net"
	"testing"
)

func TestListenerDeclinesMultipathTCP(t *testing.T) {
	listener, err := Listen(nil, net.ListenConfig{}, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	var dialer net.Dialer
	dialer.SetMultipathTCP(true)
	client, err := dialer.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if multipath, err := accepted.(*net.TCPConn).MultipathTCP(); multipath || err != nil {
		t.Errorf("got %v, %v, want plain TCP", multipath, err)
	}
}
