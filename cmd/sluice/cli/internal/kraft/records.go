package kraft

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
)

// metadata is the state that Kafka's metadata records describe.
type metadata struct {
	brokers      map[int32]bool
	topics       map[kafkaproto.TopicID]*topic
	configs      map[resource]map[string]string
	acls         map[[16]byte]acl.Binding
	credentials  map[credentialKey]meta.ScramCredential
	quotas       map[quotaKey]float64
	tokens       map[string]bool
	nextProducer kafkaproto.ProducerID

	inTransaction bool
	deferred      []func() error // the records of the open metadata transaction
}

type topic struct {
	name       string
	id         kafkaproto.TopicID
	partitions map[int32]*partition
}

type partition struct {
	replicas []int32
	epoch    kafkaproto.LeaderEpoch
}

type resource struct {
	kind meta.ResourceType
	name string
}

type credentialKey struct {
	user      string
	mechanism meta.ScramMechanism
}

type quotaKey struct {
	entity  quota.Entity
	label   string // the entity for messages
	invalid bool   // Sluice cannot represent the entity
	name    string
}

func newMetadata() *metadata {
	return &metadata{
		brokers: map[int32]bool{}, topics: map[kafkaproto.TopicID]*topic{}, configs: map[resource]map[string]string{},
		acls: map[[16]byte]acl.Binding{}, credentials: map[credentialKey]meta.ScramCredential{}, quotas: map[quotaKey]float64{},
		tokens: map[string]bool{},
	}
}

// The record types of a metadata transaction (KIP-868).
const (
	beginTransaction = 23
	endTransaction   = 24
	abortTransaction = 25
)

// recordTypes lists the record types of Kafka 4.4. A type without read has no effect on an import.
var recordTypes = map[uint32]struct {
	maxVersion uint32
	read       func(*metadata, *kbin.Reader) error
}{
	0:  {4, (*metadata).registerBroker},
	1:  {0, (*metadata).unregisterBroker},
	2:  {0, (*metadata).addTopic},
	3:  {2, (*metadata).addPartition},
	4:  {0, (*metadata).setConfig},
	5:  {2, (*metadata).changePartition},
	7:  {}, // FenceBroker
	8:  {}, // UnfenceBroker
	9:  {0, (*metadata).removeTopic},
	10: {0, (*metadata).addToken},
	11: {0, (*metadata).addCredential},
	12: {}, // FeatureLevel
	14: {0, (*metadata).setQuota},
	15: {0, (*metadata).allocateProducerIDs},
	17: {maxVersion: 3}, // BrokerRegistrationChange
	18: {0, (*metadata).addACL},
	19: {0, (*metadata).removeACL},
	20: {}, // NoOp
	21: {}, // ZkMigrationState
	22: {0, (*metadata).removeCredential},
	26: {0, (*metadata).removeToken},
	27: {}, // RegisterController
	28: {}, // ClearElr
	29: {}, // UnregisterController

	beginTransaction: {}, endTransaction: {}, abortTransaction: {},
}

// apply replays the value of one record. After an error the state is undefined.
func (m *metadata) apply(value []byte) error {
	r := &kbin.Reader{Src: slices.Clone(value)}
	frame, kind, version := r.Uvarint(), r.Uvarint(), r.Uvarint()
	declared, known := recordTypes[kind]
	switch {
	case !r.Ok() || frame != 1:
		return errors.New("not a KRaft metadata record")
	case !known || version > declared.maxVersion:
		return fmt.Errorf("record type %d, version %d, is newer than Kafka 4.4; %s", kind, version, useMirror)
	case kind == beginTransaction:
		m.inTransaction = true
	case kind == endTransaction:
		m.inTransaction = false
	case kind == abortTransaction:
		m.inTransaction, m.deferred = false, nil
	case declared.read != nil:
		m.deferred = append(m.deferred, func() error {
			err := declared.read(m, r)
			if !r.Ok() {
				return fmt.Errorf("truncated record of type %d", kind)
			}
			return err
		})
	}
	for ; !m.inTransaction && len(m.deferred) > 0; m.deferred = m.deferred[1:] {
		if err := m.deferred[0](); err != nil {
			return err
		}
	}
	return nil
}

func (m *metadata) registerBroker(r *kbin.Reader) error {
	m.brokers[r.Int32()] = true
	return nil
}

func (m *metadata) unregisterBroker(r *kbin.Reader) error {
	delete(m.brokers, r.Int32())
	return nil
}

func (m *metadata) addTopic(r *kbin.Reader) error {
	t := &topic{name: r.CompactString(), id: r.Uuid(), partitions: map[int32]*partition{}}
	if meta.CheckTopicName(t.name) != nil || t.id.IsZero() || m.topics[t.id] != nil {
		return fmt.Errorf("invalid topic %.300q with id %s", t.name, t.id)
	}
	m.topics[t.id] = t
	return nil
}

func (m *metadata) topicOf(r *kbin.Reader) (*topic, error) {
	id := kafkaproto.TopicID(r.Uuid())
	if t := m.topics[id]; t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("unknown topic id %s", id)
}

func (m *metadata) removeTopic(r *kbin.Reader) error {
	t, err := m.topicOf(r)
	if err == nil {
		delete(m.topics, t.id)
		delete(m.configs, resource{meta.ResourceTopic, t.name})
	}
	return err
}

func readBrokers(r *kbin.Reader) (ids []int32) {
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		ids = append(ids, r.Int32())
	}
	return ids
}

func (m *metadata) addPartition(r *kbin.Reader) error {
	number := r.Int32()
	t, err := m.topicOf(r)
	if err != nil {
		return err
	}
	replicas := readBrokers(r)
	for range 3 { // the in-sync, removing and adding replicas
		readBrokers(r)
	}
	r.Int32() // the leader
	t.partitions[number] = &partition{replicas: replicas, epoch: kafkaproto.LeaderEpoch(r.Int32())}
	return nil
}

func (m *metadata) changePartition(r *kbin.Reader) error {
	const leaderTag, replicasTag, noLeaderChange = 1, 2, -2
	number := r.Int32()
	t, err := m.topicOf(r)
	if err != nil {
		return err
	}
	p := t.partitions[number]
	if p == nil {
		return fmt.Errorf("unknown partition %s-%d", t.name, number)
	}
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		field := &kbin.Reader{Src: r.Span(int(r.Uvarint()))}
		switch tag {
		case leaderTag:
			if field.Int32() != noLeaderChange {
				p.epoch++
			}
		case replicasTag:
			if replicas := readBrokers(field); replicas != nil {
				p.replicas = replicas
			}
		}
		if !field.Ok() {
			return fmt.Errorf("truncated tag %d in a change of %s-%d", tag, t.name, number)
		}
	}
	return nil
}

func (m *metadata) setConfig(r *kbin.Reader) error {
	of := resource{meta.ResourceType(r.Int8()), r.CompactString()}
	switch name, value := r.CompactString(), r.CompactNullableString(); {
	case value == nil:
		delete(m.configs[of], name)
	case m.configs[of] == nil:
		m.configs[of] = map[string]string{name: *value}
	default:
		m.configs[of][name] = *value
	}
	return nil
}

func (m *metadata) addToken(r *kbin.Reader) error {
	r.CompactString() // the owner
	r.CompactString() // the requester
	for renewers := r.CompactArrayLen(); renewers > 0 && r.Ok(); renewers-- {
		r.CompactString()
	}
	r.Span(3 * 8) // the timestamps
	m.tokens[r.CompactString()] = true
	return nil
}

func (m *metadata) removeToken(r *kbin.Reader) error {
	delete(m.tokens, r.CompactString())
	return nil
}

func (m *metadata) addCredential(r *kbin.Reader) error {
	c := meta.ScramCredential{
		User: r.CompactString(), Mechanism: meta.ScramMechanism(r.Int8()),
		Salt: r.CompactBytes(), StoredKey: r.CompactBytes(), ServerKey: r.CompactBytes(), Iterations: r.Int32(),
	}
	m.credentials[credentialKey{c.User, c.Mechanism}] = c
	return nil
}

func (m *metadata) removeCredential(r *kbin.Reader) error {
	delete(m.credentials, credentialKey{r.CompactString(), meta.ScramMechanism(r.Int8())})
	return nil
}

func (m *metadata) setQuota(r *kbin.Reader) error {
	var key quotaKey
	parts := map[string]string{}
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		kind, name := r.CompactString(), r.CompactNullableString()
		for tags := r.Uvarint(); tags > 0 && r.Ok(); tags-- {
			r.Uvarint()
			r.Span(int(r.Uvarint()))
		}
		key.invalid = key.entity.Add(kind, name) != nil || key.invalid
		if parts[kind] = kind + "=<default>"; name != nil {
			parts[kind] = kind + "=" + *name
		}
	}
	key.label, key.name = fmt.Sprintf("%q", slices.Sorted(maps.Values(parts))), r.CompactString()
	if m.quotas[key] = r.Float64(); r.Bool() {
		delete(m.quotas, key)
	}
	return nil
}

func (m *metadata) allocateProducerIDs(r *kbin.Reader) error {
	r.Span(4 + 8) // the broker and its epoch
	m.nextProducer = max(m.nextProducer, kafkaproto.ProducerID(r.Int64()))
	return nil
}

func (m *metadata) addACL(r *kbin.Reader) error {
	id := r.Uuid()
	m.acls[id] = acl.Binding{
		Type: acl.ResourceType(r.Int8()), Name: r.CompactString(), Pattern: acl.Pattern(r.Int8()),
		Principal: r.CompactString(), Host: r.CompactString(), Operation: acl.Operation(r.Int8()), Permission: acl.Permission(r.Int8()),
	}
	return nil
}

func (m *metadata) removeACL(r *kbin.Reader) error {
	delete(m.acls, r.Uuid())
	return nil
}
