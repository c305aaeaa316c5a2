package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

const (
	slowStoreAddress = routerHost + ":9000"
	slowStorePrefix  = "zones"
	transitFolder    = slowStorePrefix + "/transit/"

	// Each request waits for a random time between these, in addition to the time that SeaweedFS takes.
	leastStoreDelay, mostStoreDelay = 100 * time.Millisecond, 200 * time.Millisecond
	// readableUploads is counted beside the methods of requests: the uploads that contain valueMark.
	readableUploads = "readable"
	// millisOf precedes a method, and counts the time from the arrival of its requests to the end of their responses.
	millisOf = "ms of "
)

// storeFault is a way in which the store fails.
type storeFault string

const (
	storeRefuses   storeFault = "refuses connections"
	storeHangs     storeFault = "hangs"
	storeThrottles storeFault = "throttles"
	storeLoses     storeFault = "loses objects" // only under transit/
)

// slowStore is SeaweedFS behind a proxy that delays, counts and fails requests.
type slowStore struct {
	weed    *seaweed.Server
	forward *httputil.ReverseProxy
	server  *http.Server
	serving sync.WaitGroup

	mu     sync.Mutex
	fault  storeFault
	healed chan struct{} // closed at the end of the fault
	counts map[string]float64
}

func startSlowStore(dir string) (*slowStore, error) {
	binary := os.Getenv("SLUICE_WEED")
	if binary == "" {
		return nil, errors.New("SLUICE_WEED does not name SeaweedFS's weed program")
	}

	ports := [8]int{9001, 9002, 9003, 9004, 9005, 9006, 9007, 9008} // The namespace is new.
	weed, err := seaweed.Launch(binary, dir, ports, process.EndWithParent())
	if err != nil {
		return nil, err
	}

	s := &slowStore{weed: weed, counts: make(map[string]float64)}
	s.forward = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.weedAddress()}) // It keeps the signed Host.
	s.forward.Transport = &http.Transport{MaxIdleConnsPerHost: 100}
	s.forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	if err := s.listen(); err != nil {
		weed.Stop()
		return nil, err
	}
	return s, nil
}

func (s *slowStore) weedAddress() string { return strings.TrimPrefix(s.weed.Endpoint, "http://") }

func (s *slowStore) settings() []string {
	proxied := seaweed.Server{Endpoint: "http://" + slowStoreAddress}
	return proxied.Settings(slowStorePrefix)
}

func (s *slowStore) listen() error {
	l, err := net.Listen("tcp", slowStoreAddress)
	if err != nil {
		return err
	}

	server := &http.Server{Handler: s, ReadHeaderTimeout: givenUp}
	s.server = server
	s.serving.Go(func() { _ = server.Serve(l) }) // It ends with refuse.
	return nil
}

// refuse closes the proxy's port and its connections.
func (s *slowStore) refuse() {
	_ = s.server.Close() // It reports only the listener's error.
	s.serving.Wait()
}

func (s *slowStore) close() {
	s.refuse()
	s.weed.Stop()
}

// failDuring keeps a fault for the time of f.
func (s *slowStore) failDuring(fault storeFault, f func() error) error {
	if fault == storeRefuses {
		s.refuse()
		return errors.Join(f(), s.listen())
	}

	s.mu.Lock()
	s.fault = fault
	s.healed = make(chan struct{})
	s.mu.Unlock()

	err := f()

	s.mu.Lock()
	s.fault = ""
	close(s.healed)
	s.mu.Unlock()
	return err
}

// admit counts a request, and returns the current fault.
func (s *slowStore) admit(method string, body []byte) (storeFault, <-chan struct{}) {
	readable := bytes.Contains(body, []byte(valueMark))

	s.mu.Lock()
	defer s.mu.Unlock()

	s.counts[method]++
	if readable {
		s.counts[readableUploads]++
	}
	return s.fault, s.healed
}

func (s *slowStore) addTime(method string, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[millisOf+method] += time.Since(since).Seconds() * 1e3
}

// requests returns the requests so far, by method.
func (s *slowStore) requests() map[string]float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

func (s *slowStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	arrived := time.Now()
	defer s.addTime(r.Method, arrived)

	due := arrived.Add(leastStoreDelay + rand.N(mostStoreDelay-leastStoreDelay))
	body := bytes.NewBuffer(make([]byte, 0, max(r.ContentLength, 0)+bytes.MinRead))
	if _, err := body.ReadFrom(r.Body); err != nil {
		return // The broker has given up.
	}
	r.Body = io.NopCloser(body)

	fault, healed := s.admit(r.Method, body.Bytes())
	if fault == storeHangs { // A request whose sender has given up completes late.
		<-healed
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	time.Sleep(time.Until(due))

	switch {
	case fault == storeThrottles:
		http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
	case fault == storeLoses && r.Method == http.MethodGet && strings.Contains(r.URL.Path, transitFolder):
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		s.forward.ServeHTTP(w, r)
	}
}

// inTransit counts the objects under transit/. It bypasses the proxy.
func (s *slowStore) inTransit() (objects int, err error) {
	client, err := minio.New(s.weedAddress(), &minio.Options{
		Creds: credentials.NewStaticV4(seaweed.KeyID, seaweed.Secret, ""), Region: "us-east-1",
	})
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()
	for item := range client.ListObjectsIter(ctx, seaweed.Bucket, minio.ListObjectsOptions{Prefix: transitFolder, Recursive: true}) {
		if item.Err != nil {
			return 0, item.Err
		}
		if !strings.HasSuffix(item.Key, "/") { // SeaweedFS lists empty folders.
			objects++
		}
	}
	return objects, nil
}
