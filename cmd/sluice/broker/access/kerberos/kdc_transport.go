package kerberos

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

const (
	// kdcTimeout bounds one request to one KDC. It takes two round trips, and this holds 20 of 150 ms.
	kdcTimeout       = 3 * time.Second
	maxResponseBytes = 1 << 20
)

// send tries the KDCs of a realm over TCP, beginning with the one that responded last.
func (c *kdcClient) send(ctx context.Context, realm string, request []byte) (response []byte, err error) {
	addresses := c.addresses(ctx, realm)
	if len(addresses) == 0 {
		return nil, fmt.Errorf("no KDC is known for the realm %.100q: add it to [realms] in krb5.conf", realm)
	}
	if last := c.responded.Load(); last != nil {
		first := max(slices.Index(addresses, *last), 0)
		addresses = slices.Concat(addresses[first:], addresses[:first])
	}

	var tried []string
	defer c.awaited.Store(nil)
	for _, address := range addresses {
		tried = append(tried, address)
		c.awaited.Store(new(strings.Join(tried, ", ")))

		if response, err = c.roundTrip(ctx, address, request); err == nil {
			c.responded.Store(&address)
			return response, nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, fmt.Errorf("no KDC of the realm %.100q responds over TCP (tried %.500s): %w", realm, strings.Join(tried, ", "), err)
}

func (c *kdcClient) addresses(ctx context.Context, realm string) (addresses []string) {
	for _, address := range c.config.kdcs[realm] {
		address = strings.TrimPrefix(address, "tcp/")
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), "88")
		}
		addresses = append(addresses, address)
	}
	if len(addresses) > 0 || slices.Contains([]string{"false", "no", "n", "off", "0"}, c.config.dnsLookup) {
		return addresses
	}

	ctx, cancel := network.WithTimeout(ctx, c.clock, kdcTimeout)
	defer cancel()
	_, records, _ := net.DefaultResolver.LookupSRV(ctx, "kerberos", "tcp", realm+".") // The caller reports an empty list.
	for _, record := range records {
		addresses = append(addresses, net.JoinHostPort(record.Target, strconv.Itoa(int(record.Port))))
	}
	return addresses
}

func (c *kdcClient) roundTrip(ctx context.Context, address string, request []byte) ([]byte, error) {
	ctx, cancel := network.WithTimeout(ctx, c.clock, kdcTimeout)
	defer cancel()
	conn, err := network.Dial(ctx, c.network, net.Dialer{}, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()

	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}

	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxResponseBytes {
		return nil, errMalformed
	}
	response := make([]byte, size)
	_, err = io.ReadFull(conn, response)
	return response, err
}
