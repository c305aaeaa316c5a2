// Command kerberos logs in to $SERVERS with alice.keytab. With the arguments CLIENT TOPIC it produces the KEY:VALUE lines
// of its input, and with CLIENT TOPIC N it prints N keys. CLIENT is franz-go or sarama.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/IBM/sarama"
	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

const user, realm, keytabFile = "alice", "A.TEST", "alice.keytab"

type job struct {
	servers []string
	tls     *tls.Config
	topic   string
	count   int // 0 for a producer
}

func main() {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile("broker.crt")))
	j := job{servers: strings.Split(os.Getenv("SERVERS"), ","), tls: &tls.Config{RootCAs: roots}, topic: os.Args[2]}
	if len(os.Args) > 3 {
		j.count = must(strconv.Atoi(os.Args[3]))
	}

	if os.Args[1] == "sarama" {
		j.withSarama()
	} else {
		j.withFranz()
	}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func produceInput(send func(key, value string) error) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), ":")
		check(send(key, value))
	}
}

func (j job) withFranz() {
	login := client.NewWithKeytab(user, realm, must(keytab.Load(keytabFile)), must(config.Load(os.Getenv("KRB5_CONFIG"))))
	cl := must(kgo.NewClient(kgo.SeedBrokers(j.servers...), kgo.DialTLSConfig(j.tls), kgo.DefaultProduceTopic(j.topic),
		kgo.SASL(kerberos.Auth{Client: login, Service: "kafka", PersistAfterAuth: true}.AsMechanism())))
	defer cl.Close()
	ctx := context.Background()

	if j.count == 0 {
		produceInput(func(key, value string) error { return cl.ProduceSync(ctx, kgo.KeyStringRecord(key, value)).FirstErr() })
		return
	}

	cl.AddConsumeTopics(j.topic)
	for read := 0; read < j.count; {
		fetches := cl.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { fmt.Println(string(r.Key)) })
		read += fetches.NumRecords()
	}
}

func (j job) withSarama() {
	c := sarama.NewConfig()
	c.Producer.Return.Successes = true
	c.Net.TLS.Enable = true
	c.Net.TLS.Config = j.tls
	c.Net.SASL.Enable = true
	c.Net.SASL.Mechanism = sarama.SASLTypeGSSAPI
	c.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: keytabFile, KerberosConfigPath: os.Getenv("KRB5_CONFIG"),
		ServiceName: "kafka", Username: user, Realm: realm,
	}

	if j.count == 0 {
		producer := must(sarama.NewSyncProducer(j.servers, c))
		produceInput(func(key, value string) error {
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: j.topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value)})
			return err
		})
		check(producer.Close())
		return
	}

	consumer := must(sarama.NewConsumer(j.servers, c))
	keys := make(chan []byte)
	for _, partition := range must(consumer.Partitions(j.topic)) {
		go func() { // ends with the process
			for message := range must(consumer.ConsumePartition(j.topic, partition, sarama.OffsetOldest)).Messages() {
				keys <- message.Key
			}
		}()
	}
	for range j.count {
		fmt.Println(string(<-keys))
	}
}
