package decode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// registry loads schemas from a Schema Registry.
type registry struct {
	client    *sr.Client
	transport *http.Transport
}

func newRegistry(o Options) (*registry, error) {
	u, err := url.Parse(o.RegistryURL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil {
		return nil, errors.New("the schema registry URL must have the form http[s]://host[:port][/path], without credentials")
	}
	r := &registry{transport: &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}}
	opts := []sr.ClientOpt{sr.URLs(strings.TrimSuffix(o.RegistryURL, "/")), sr.UserAgent("sluice"), sr.HTTPClient(&http.Client{
		Transport:     r,
		CheckRedirect: func(*http.Request, []*http.Request) error { return errors.New("redirects are not followed") },
	})}
	if o.UserInfo != "" {
		user, password, ok := strings.Cut(o.UserInfo, ":")
		if !ok {
			return nil, errors.New("the schema registry credentials must have the form user:password")
		}
		opts = append(opts, sr.BasicAuth(user, password))
	}
	r.client, err = sr.NewClient(opts...)
	return r, err
}

// RoundTrip limits the size of a response, which the client reads into memory.
func (r *registry) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := r.transport.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, 2*maxSchemaBytes) // JSON escapes enlarge the schema.
	}
	return resp, err
}

func (r *registry) load(ctx context.Context, id int) (codec, error) {
	schema, err := r.client.SchemaByID(ctx, id)
	if err != nil {
		return nil, registryError(err)
	}
	if schema.Type == sr.TypeJSON {
		return jsonCodec{}, nil
	}
	texts, err := r.references(ctx, schema)
	if err != nil {
		return nil, err
	}
	if schema.Type == sr.TypeAvro {
		return compileAvro(schema.Schema, slices.Sorted(maps.Values(texts)))
	}
	root := fmt.Sprintf("schema %d", id)
	texts[root] = schema.Schema
	return compileProtobuf(ctx, root, func(name string) (string, error) {
		if text, ok := texts[name]; ok {
			return text, nil
		}
		return "", fmt.Errorf("the schema has no reference named %q", name)
	})
}

// references returns the direct and indirect references of a schema by name.
func (r *registry) references(ctx context.Context, schema sr.Schema) (map[string]string, error) {
	texts, size := map[string]string{}, len(schema.Schema)
	for queue := schema.References; len(texts) <= maxReferences && size <= maxSchemaBytes; queue = queue[1:] {
		if len(queue) == 0 {
			return texts, nil
		}
		ref := queue[0]
		if _, loaded := texts[ref.Name]; loaded {
			continue
		}
		found, err := r.client.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if err != nil {
			return nil, fmt.Errorf("reference %.100q: %w", ref.Name, registryError(err))
		}
		texts[ref.Name] = found.Schema.Schema
		size += len(found.Schema.Schema)
		queue = append(queue, found.References...)
	}
	return nil, fmt.Errorf("the schema has more than %d references, or exceeds 1 MiB with them", maxReferences)
}

func registryError(err error) error {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return fmt.Errorf("the schema registry returned status %d: %.200s", response.StatusCode, response.Message)
	}
	return fmt.Errorf("schema registry: %w", err)
}
