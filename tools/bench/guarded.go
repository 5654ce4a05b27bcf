package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"quoin.dev/client"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	scrapes     = 50 // that are measured, after some that are not
	firstScrape = 5
	idleTime    = 10 * time.Second
)

// secure makes the member serve its clients with mutual TLS. Both sides present the same certificate.
func (m *member) secure() error {
	if err := m.issueCertificate(); err != nil {
		return err
	}
	m.ClientURL = "https://" + m.Endpoint()
	m.Extra = append(launch.TLSFlags("", m.access.Cert, m.access.Key, m.access.CA), "--client-cert-auth")
	return nil
}

// issueCertificate writes a CA and a certificate for the loopback interface, and names them in m.access.
func (m *member) issueCertificate() error {
	return certtest.Try(func() {
		ca := certtest.New(certtest.InDir(m.dir), "quoin bench")
		leaf := ca.Issue("bench")
		m.access.CA, m.access.Cert, m.access.Key = ca.CA(), leaf.Cert, leaf.Key
	})
}

// guard gives the load a user of its own, who may read and write all of its keys and nothing else.
func (m *member) guard(ctx context.Context) error {
	cl, err := m.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	const role, name, password = "load", "load", "load"
	steps := []func() error{
		func() error { _, err := cl.UserAdd(ctx, "root", "root"); return err },
		func() error { _, err := cl.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := cl.RoleAdd(ctx, role); return err },
		func() error {
			_, err := cl.RoleGrantPermission(ctx, role, "/bench/", "/bench0", client.PermissionType(client.PermReadWrite))
			return err
		},
		func() error { _, err := cl.UserAdd(ctx, name, password); return err },
		func() error { _, err := cl.UserGrantRole(ctx, name, role); return err },
		func() error { _, err := cl.AuthEnable(ctx); return err },
		func() error {
			r, err := cl.Authenticate(ctx, name, password)
			if err == nil {
				m.access.Token = r.Token
			}
			return err
		},
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("making users: %w", err)
		}
	}
	return nil
}

// idle is what a member costs that nobody uses.
func (r *runner) idle(ctx context.Context, m *member) (values, error) {
	v, err := r.memory(ctx, m, 0)
	if err != nil {
		return nil, err
	}
	before, err := proc.CPU(m.PID())
	if err != nil {
		return nil, err
	}
	if err := sleep.For(ctx, idleTime); err != nil {
		return nil, err
	}
	after, err := proc.CPU(m.PID())
	if err != nil {
		return nil, err
	}
	v[metricIdle] = milliseconds(after-before) / idleTime.Seconds()
	return v, nil
}

// scrape reads the metrics again and again and takes the median of the times.
func (r *runner) scrape(ctx context.Context, m *member) (values, error) {
	var times []float64
	var size int64
	for n := range firstScrape + scrapes {
		began := time.Now()
		var err error
		if size, err = get(ctx, "http://"+m.address+"/metrics", io.Discard); err != nil {
			return nil, err
		}
		if n >= firstScrape {
			times = append(times, milliseconds(time.Since(began)))
		}
	}
	return values{metricScrape: median(times), metricScraped: float64(size) / (1 << 10)}, nil
}
