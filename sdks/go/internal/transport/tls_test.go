package transport_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/servertest"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// certificate is for 127.0.0.1, and its own authority.
type certificate struct {
	certFile, keyFile string
	pair              tls.Certificate
	authority         *x509.CertPool
}

func newCertificate(t *testing.T, name string) certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	Must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	Must(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	Must(t, err)
	write := func(kind string, der []byte) string {
		file := filepath.Join(t.TempDir(), name+".pem")
		Must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return file
	}
	c := certificate{certFile: write("CERTIFICATE", certDER), keyFile: write("PRIVATE KEY", keyDER)}
	c.pair, err = tls.LoadX509KeyPair(c.certFile, c.keyFile)
	Must(t, err)
	c.authority = x509.NewCertPool()
	c.authority.AddCert(c.pair.Leaf)
	return c
}

func TestTLSWithAPrivateAuthorityAndAClientCertificate(t *testing.T) {
	theirs, ours := newCertificate(t, "server"), newCertificate(t, "client")
	server := servertest.Start(t, "--tls-cert", theirs.certFile, "--tls-key", theirs.keyFile, "--tls-client-ca", ours.certFile)
	url := strings.Replace(server.URL, "http:", "https:", 1)
	own := []tls.Certificate{ours.pair}
	doJob := func(t *testing.T, options ...corvo.ClientOption) {
		client, queue := ConnectTo(t, url, options...), QueueName(t)
		added, err := client.Enqueue(Within(t), corvo.To(queue, 1))
		Must(t, err)
		worker := corvo.NewWorker(client)
		corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[int]) error { return nil })
		Start(t, worker)
		job, err := client.Finished(Within(t), added.ID)
		Must(t, err)
		if job.State != corvo.StateCompleted {
			t.Error(job.State)
		}
	}
	t.Run("option", func(t *testing.T) {
		t.Setenv("CORVO_CA_CERT", ours.certFile) // the option counts instead
		doJob(t, corvo.WithTLS(&tls.Config{RootCAs: theirs.authority, Certificates: own}))
	})
	t.Run("environment", func(t *testing.T) {
		t.Setenv("CORVO_CA_CERT", theirs.certFile)
		t.Setenv("CORVO_CLIENT_CERT", ours.certFile)
		t.Setenv("CORVO_CLIENT_KEY", ours.keyFile)
		doJob(t)
	})
	for name, config := range map[string]*tls.Config{
		"unknown authority":     {Certificates: own},
		"no client certificate": {RootCAs: theirs.authority},
	} {
		t.Run(name, func(t *testing.T) {
			client := ConnectTo(t, url, corvo.WithTLS(config), corvo.WithTries(1))
			if _, err := admin.New(client).ServerInfo(Within(t)); !errors.Is(err, corvo.Unavailable) {
				t.Error(err)
			}
		})
	}
}
