package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	accountDir       = "/var/run/secrets/kubernetes.io/serviceaccount"
	requestTimeout   = 10 * time.Second
	maxResponseBytes = 64 << 20
)

// Client calls the API server of the cluster in which the process runs.
type Client struct {
	http            *http.Client
	base, namespace string
}

// InCluster returns a client with the pod's service account.
func InCluster(getenv func(string) string) (*Client, error) {
	host, port := getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("this command runs only in a Kubernetes pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	ca, caErr := os.ReadFile(filepath.Join(accountDir, "ca.crt"))
	namespace, err := os.ReadFile(filepath.Join(accountDir, "namespace"))
	if err = errors.Join(caErr, err); err != nil {
		return nil, fmt.Errorf("read the pod's service account: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, errors.New("the service account's ca.crt holds no certificate")
	}
	return &Client{
		http: &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
		base: "https://" + net.JoinHostPort(host, port), namespace: strings.TrimSpace(string(namespace)),
	}, nil
}

// statusError is a request that the API server has rejected.
type statusError struct {
	code    int
	Message string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the Kubernetes API responded with status %d: %s", e.code, e.Message)
}

func hasStatus(err error, code int) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.code == code
}

// IsDenied reports whether the API server has rejected the service account, or a request of it.
func IsDenied(err error) bool {
	return hasStatus(err, http.StatusUnauthorized) || hasStatus(err, http.StatusForbidden)
}

// call sends body, if any, and decodes the response into result, if any.
func (c *Client) call(ctx context.Context, method, path string, body []byte, result any) error {
	token, err := os.ReadFile(filepath.Join(accountDir, "token")) // The kubelet replaces it before it expires.
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch { // Server-side apply also creates an object, and a Role can limit it to one name.
		req.Header.Set("Content-Type", "application/apply-patch+yaml")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	decoder := json.NewDecoder(io.LimitReader(resp.Body, maxResponseBytes))
	if resp.StatusCode >= http.StatusMultipleChoices {
		rejected := &statusError{code: resp.StatusCode}
		_ = decoder.Decode(rejected) // The status is enough.
		return rejected
	}
	if result == nil {
		return nil
	}
	return decoder.Decode(result)
}

type metadata struct {
	Name, UID, DeletionTimestamp string
	Generation                   int64
	Labels, Annotations          map[string]string
}

// NodeLabel returns a label of a node. A missing or empty label is an error.
func (c *Client) NodeLabel(ctx context.Context, name, label string) (string, error) {
	var node struct{ Metadata metadata }
	if err := c.call(ctx, http.MethodGet, "/api/v1/nodes/"+url.PathEscape(name), nil, &node); err != nil {
		return "", fmt.Errorf("read node %s: %w", name, err)
	}
	if node.Metadata.Labels[label] == "" {
		return "", fmt.Errorf("node %s has no label %s, so the broker would have no rack: label the node, or change rackLabel", name, label)
	}
	return node.Metadata.Labels[label], nil
}
