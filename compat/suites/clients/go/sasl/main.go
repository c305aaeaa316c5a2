package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	kafkaplain "github.com/segmentio/kafka-go/sasl/plain"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/xdg-go/scram"
)

const user, topic = "alice", "logins"

type login struct {
	broker            string
	tls               *tls.Config
	mechanism, secret string
}

func main() {
	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(os.Getenv("BROKER_CA")); !roots.AppendCertsFromPEM(pem) {
		fmt.Println("FAIL no certificate in $BROKER_CA:", err)
		os.Exit(1)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for client, produce := range map[string]func(login) error{
		"franz-go":      func(l login) error { return l.withFranz(ctx) },
		"kafka-go":      func(l login) error { return l.withKafkaGo(ctx) },
		"sarama":        func(l login) error { return l.withSarama(sarama.DefaultVersion) },
		"sarama-newest": func(l login) error { return l.withSarama(sarama.MaxVersion) },
	} {
		for line := range strings.Lines(os.Getenv("LOGINS")) {
			fields := strings.Fields(line)
			valid := login{os.Getenv("BROKER"), &tls.Config{RootCAs: roots}, fields[0], fields[1]}
			wrong := valid
			wrong.secret = fields[2]
			switch err := produce(valid); {
			case errors.Is(err, errors.ErrUnsupported):
			case err != nil:
				fmt.Printf("FAIL %s %s: %v\n", client, valid.mechanism, err)
			case produce(wrong) == nil:
				fmt.Printf("FAIL %s %s: a wrong secret is accepted\n", client, valid.mechanism)
			default:
				fmt.Println("ok", client, valid.mechanism)
			}
		}
	}
}

func (l login) withFranz(ctx context.Context) error {
	auth := franzscram.Auth{User: user, Pass: l.secret}
	client, err := kgo.NewClient(kgo.SeedBrokers(l.broker), kgo.DialTLSConfig(l.tls), kgo.SASL(map[string]sasl.Mechanism{
		"PLAIN": plain.Auth{User: user, Pass: l.secret}.AsMechanism(), "OAUTHBEARER": oauth.Auth{Token: l.secret}.AsMechanism(),
		"SCRAM-SHA-256": auth.AsSha256Mechanism(), "SCRAM-SHA-512": auth.AsSha512Mechanism(),
	}[l.mechanism]))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("franz-go")}).FirstErr()
}

func (l login) withKafkaGo(ctx context.Context) (err error) {
	dialer := kafka.Dialer{TLS: l.tls}
	switch l.mechanism {
	case "PLAIN":
		dialer.SASLMechanism = kafkaplain.Mechanism{Username: user, Password: l.secret}
	case "SCRAM-SHA-256":
		dialer.SASLMechanism, err = kafkascram.Mechanism(kafkascram.SHA256, user, l.secret)
	case "SCRAM-SHA-512":
		dialer.SASLMechanism, err = kafkascram.Mechanism(kafkascram.SHA512, user, l.secret)
	default:
		err = errors.ErrUnsupported
	}
	if err != nil {
		return err
	}
	conn, err := dialer.DialLeader(ctx, "tcp", l.broker, topic, 0)
	if err != nil {
		return err
	}
	_, err = conn.WriteMessages(kafka.Message{Value: []byte("kafka-go")})
	return errors.Join(err, conn.Close())
}

func (l login) withSarama(version sarama.KafkaVersion) error {
	config := sarama.NewConfig()
	config.Version, config.Producer.Return.Successes, config.Metadata.Retry.Max = version, true, 0
	config.Net.TLS.Enable, config.Net.TLS.Config = true, l.tls
	auth := &config.Net.SASL
	auth.Enable, auth.Mechanism, auth.User, auth.Password = true, sarama.SASLMechanism(l.mechanism), user, l.secret
	auth.TokenProvider = l
	auth.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if l.mechanism == "SCRAM-SHA-512" {
			return &saramaScram{hash: scram.SHA512}
		}
		return &saramaScram{hash: scram.SHA256}
	}
	producer, err := sarama.NewSyncProducer([]string{l.broker}, config)
	if err != nil {
		return err
	}
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("sarama")})
	return errors.Join(err, producer.Close())
}

// Token implements sarama.AccessTokenProvider.
func (l login) Token() (*sarama.AccessToken, error) { return &sarama.AccessToken{Token: l.secret}, nil }

type saramaScram struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

// Begin implements sarama.SCRAMClient.
func (s *saramaScram) Begin(user, password, authorizationID string) error {
	client, err := s.hash.NewClient(user, password, authorizationID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}
