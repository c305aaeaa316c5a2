//go:build synctests

package distance

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// registry sends a request to the registry of a broker, and returns the id in the response.
func (m *meter) registry(broker int, method, path, body string) (id uint32, _ error) {
	status, text, err := site.Request(method, strings.TrimPrefix(m.Brokers[broker].RegistryURL(), "http://")+path, body)
	if err != nil || status != http.StatusOK {
		return 0, cmp.Or(err, fmt.Errorf("%s %s: status %d: %s", method, path, status, text))
	}
	var resp struct{ ID uint32 }
	err = json.Unmarshal([]byte(text), &resp)
	return resp.ID, err
}

// register adds a version of an Avro record with one number. Each doc makes another schema.
func (m *meter) register(broker int, subject, doc string) (id uint32, _ error) {
	schema := fmt.Sprintf(`{"type":"record","name":"r","doc":%q,"fields":[{"name":"n","type":"int"}]}`, doc)
	return m.registry(broker, http.MethodPost, "/subjects/"+subject+"/versions", fmt.Sprintf(`{"schema":%q}`, schema))
}

// framed returns the record of a schema of register whose number is 1.
func framed(id uint32) []byte { return append(binary.BigEndian.AppendUint32([]byte{0}, id), 2) }

func (m *meter) schemas() {
	for _, topic := range m.onEachBroker("topic create", "-c confluent.value.schema.validation=true -c schema.validation.payload=true") {
		m.schemasOf(topic)
	}

	// A deployment starts many applications at once.
	for _, subjects := range []int{1, 30} {
		m.within(12, fmt.Sprintf("30 clients register %d schema(s) at once", subjects), func() error {
			errs := make([]error, 30)
			var clients sync.WaitGroup
			for i := range errs {
				subject := fmt.Sprint("of", subjects, "-", i%subjects)
				clients.Go(func() { _, errs[i] = m.register(i%len(m.Brokers), subject, subject) })
			}
			clients.Wait()
			return errors.Join(errs...)
		})
	}
}

func (m *meter) schemasOf(topic string) {
	subject, view := topic+"-value", topic+".view"
	id, err := m.register(0, subject, subject)
	m.Must(err)
	m.Sluice(fmt.Sprintf("topic create %s -c view.source=%s -c view.filter=field('$.n')=1", view, topic))
	produce := m.producer(topic, framed(id))
	viewer := m.Connect(kgo.ConsumeTopics(view))
	m.Must(m.arrives(viewer, string(framed(id))))

	for broker := range m.Brokers {
		// Each operation follows a registration at once, so that its broker may not know the schema yet.
		afterRegistration := func(roundTrips float64, what string, operation func() error) {
			m.within(6, "register", func() (err error) {
				id, err = m.register(broker, subject, fmt.Sprint(topic, broker, what))
				return err
			})
			m.within(roundTrips, what, operation)
		}
		other := (broker + 1) % len(m.Brokers)

		afterRegistration(3, "read by id at another broker", func() error {
			_, err := m.registry(other, http.MethodGet, fmt.Sprint("/schemas/ids/", id), "")
			return err
		})
		afterRegistration(3, "read the latest version at another broker", func() error {
			got, err := m.registry(other, http.MethodGet, "/subjects/"+subject+"/versions/latest", "")
			if err == nil && got != id {
				return fmt.Errorf("got id %d, want %d", got, id)
			}
			return err
		})
		afterRegistration(4, "produce with a new schema, and read through a field filter", func() error {
			return cmp.Or(produce(framed(id)), m.arrives(viewer, string(framed(id))))
		})
	}

	m.within(1, "produce with a known schema", func() error { return produce(framed(id)) })
	m.within(3, "reject an unregistered schema", func() error {
		if err := produce(framed(1 << 20)); !errors.Is(err, kerr.InvalidRecord) {
			return errors.Join(errors.New("want INVALID_RECORD"), err)
		}
		return nil
	})
}
