// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
	"github.com/holdfast-dev/holdfast/test/doubles/ec2front"
)

// serve returns the URL of a server on loopback, and how often it was asked.
func serve(t *testing.T, answer http.HandlerFunc) (string, *atomic.Int32) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { asked.Add(1); answer(w, r) }))
	t.Cleanup(server.Close)
	return server.URL, &asked
}

func tokenFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte("token-of-the-pod"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func webIdentity(t *testing.T, sts http.HandlerFunc) *atomic.Int32 {
	url, asked := serve(t, sts)
	t.Setenv("AWS_ENDPOINT_URL_STS", url)
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::111122223333:role/holdfast")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", tokenFile(t))
	return asked
}

// observeAsPod reads an instance twice without a Secret.
func observeAsPod(t *testing.T) error {
	driver, target := ec2.New(), oneInstance(t, &played{}, "running")
	target.Credentials = fencing.Credentials{}
	if _, err := driver.Observe(t.Context(), target); err != nil {
		return err
	}
	_, err := driver.Observe(t.Context(), target)
	return err
}

func inAnHour() string { return time.Now().Add(time.Hour).UTC().Format(time.RFC3339) }

func TestWebIdentity(t *testing.T) {
	asked := webIdentity(t, func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("WebIdentityToken") == "token-of-the-pod" {
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>
				<SessionToken>session</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
				ec2front.AccessKeyID, ec2front.SecretAccessKey, inAnHour())
		}
	})
	if err := observeAsPod(t); err != nil || asked.Load() != 1 {
		t.Errorf("error %v after %d exchanges of the token, want none after one", err, asked.Load())
	}
}

func TestFailedExchangeIsNotRepeated(t *testing.T) {
	for status, want := range map[int]error{403: fencing.ErrLoginRejected, 503: fencing.ErrUnreachable} {
		asked := webIdentity(t, answers(status, "<ErrorResponse><Error><Code>No</Code></Error></ErrorResponse>"))
		wantError(t, "observe", observeAsPod(t), want, "the manager's pod")
		if asked.Load() != 1 {
			t.Errorf("%d: STS was asked %d times", status, asked.Load())
		}
	}
}

func TestPodIdentity(t *testing.T) {
	url, asked := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "token-of-the-pod" {
			fmt.Fprintf(w, `{"AccessKeyId": %q, "SecretAccessKey": %q, "Token": "session", "Expiration": %q}`, ec2front.AccessKeyID, ec2front.SecretAccessKey, inAnHour())
		}
	})
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url)
	t.Setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", tokenFile(t))
	if err := observeAsPod(t); err != nil || asked.Load() != 1 {
		t.Errorf("error %v after %d requests to the agent, want none after one", err, asked.Load())
	}
}

func TestTheRoleOfTheHostIsNeverUsed(t *testing.T) {
	url, asked := serve(t, answers(404, ""))
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", url)
	wantError(t, "observe", observeAsPod(t), fencing.ErrSecretMissing, "credentialsSecretRef")
	if asked.Load() != 0 {
		t.Error("the played metadata service was asked")
	}
}

func TestEndlessCredentialsAreNotRead(t *testing.T) {
	endless := func(w http.ResponseWriter, _ *http.Request) {
		for range 1024 {
			if _, err := io.WriteString(w, strings.Repeat(" ", 64<<10)); err != nil {
				return
			}
		}
		t.Error("64 MiB were read")
	}
	t.Run("web identity", func(t *testing.T) {
		webIdentity(t, endless)
		wantError(t, "observe", observeAsPod(t), fencing.ErrUnreachable, "is larger than")
	})
	t.Run("pod identity", func(t *testing.T) {
		url, _ := serve(t, endless)
		t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url)
		wantError(t, "observe", observeAsPod(t), fencing.ErrUnreachable, "is larger than")
	})
}
