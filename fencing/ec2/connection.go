// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	apiVersion = "2016-11-15"
	// maxAnswer limits the bytes that are read of an answer.
	maxAnswer = 1 << 20
)

// connection asks EC2 about one instance. A query for several would fail as a whole if the zone of one is disrupted.
type connection struct {
	place
	credentials aws.Credentials
	client      *http.Client
	// operator is that of the instance, once describe has read it.
	operator operator
}

// connect gets the credentials. It sends nothing to EC2 yet.
func (d *Driver) connect(ctx context.Context, t fencing.Target, p place) (*connection, error) {
	verify, err := https.Config(t.Options)
	if err != nil {
		return nil, err
	}
	credentials, err := d.credentials(ctx, t, p.region)
	if err != nil {
		return nil, err
	}
	return &connection{place: p, credentials: credentials, client: https.Client(verify)}, nil
}

// describe reads the instance.
func (c *connection) describe(ctx context.Context) (instance, error) {
	const action = "DescribeInstances"
	var answer struct {
		Reservations *struct {
			Items []struct {
				Owner     string `xml:"ownerId"`
				Instances []struct {
					instance
					Operator operator `xml:"operator"`
				} `xml:"instancesSet>item"`
			} `xml:"item"`
		} `xml:"reservationSet"`
	}
	if err := c.call(ctx, action, url.Values{"InstanceId.1": {c.id}}, &answer); err != nil {
		return instance{}, c.classify(action, err, fencing.ErrUnreachable)
	}
	switch all := answer.Reservations; {
	case all != nil && len(all.Items) == 0:
		return instance{}, c.notFound()
	case all == nil || len(all.Items) != 1 || len(all.Items[0].Instances) != 1:
		return instance{}, fmt.Errorf("%w: the answer to %s does not have exactly one instance", fencing.ErrUnreachable, action)
	default:
		out := all.Items[0].Instances[0]
		out.ID, out.owner = foreign.ID(out.ID, foreign.MaxID), foreign.ID(all.Items[0].Owner, foreign.MaxID)
		out.Type = foreign.ID(out.Type, foreign.MaxID)
		out.words, c.operator = c.quote(out.State), operator{out.Operator.Managed, c.quote(out.Operator.Principal)}
		return out.instance, nil
	}
}

// command sends a command once.
func (c *connection) command(ctx context.Context, action string, parameters url.Values) error {
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	}
	parameters.Set("InstanceId.1", c.id)
	if err := c.call(ctx, action, parameters, &struct{}{}); err != nil {
		return c.classify(action, err, fencing.ErrUnclear)
	}
	return nil
}

// refusal is an error that EC2 has answered in good form.
type refusal struct {
	Code    string `xml:"Errors>Error>Code"`
	Message string `xml:"Errors>Error>Message"`
	status  int
}

func (r *refusal) Error() string { return fmt.Sprintf("EC2 answers %s: %q", r.Code, r.Message) }

// classify wraps the error of a call in one of the contract's. open is for errors that do not say whether the call had an effect.
func (c *connection) classify(action string, err, open error) error {
	refused, ok := errors.AsType[*refusal](err)
	switch {
	case !ok, refused.status/100 != 4 && refused.Code != "RequestLimitExceeded":
		return fmt.Errorf("%w: %s: %w", open, action, err)
	case refused.Code == "InvalidInstanceID.NotFound":
		return c.notFound()
	case c.operator.explains(refused):
		return fmt.Errorf("%w: %w", c.operator.forbids(), err)
	case refused.Code == "UnauthorizedOperation":
		return fmt.Errorf("%w: allow ec2:%s for this instance in the IAM policy%s: %w", fencing.ErrDenied, action, c.policyAdvice(action), err)
	case refused.status == http.StatusUnauthorized, refused.status == http.StatusForbidden:
		return fmt.Errorf("%w: correct the access key or the role: %w", fencing.ErrLoginRejected, err)
	case refused.Code == "UnsupportedOperation" && action == "StopInstances":
		return fmt.Errorf("%w: %s: %w", fencing.ErrUnsupported, adviceTerminate, err)
	case refused.Code == "OperationNotPermitted":
		return fmt.Errorf("%w: turn off the instance's protection against %s: %w", fencing.ErrUnsupported, action, err)
	default:
		return fmt.Errorf("%w: %s: %w", fencing.ErrUnreachable, action, err)
	}
}

// policyAdvice names what the manual's policy needs to match the instance. DescribeInstances takes no resource.
func (c *connection) policyAdvice(action string) string {
	if action == "DescribeInstances" {
		return ""
	}
	return fmt.Sprintf(", whose Resource must begin with arn:%s: and whose Condition must match a tag of the instance", partitionOf(c.region).name)
}

func (c *connection) notFound() error {
	return fmt.Errorf("%w: these credentials see no such instance in %s: if it runs, use those of its AWS account, and an address in its region", fencing.ErrNotFound, c.region)
}

// call signs and sends one request, and reads its answer into out.
func (c *connection) call(ctx context.Context, action string, parameters url.Values, out any) error {
	parameters.Set("Action", action)
	parameters.Set("Version", apiVersion)
	form := parameters.Encode()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.endpoint+"/", strings.NewReader(form))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	sum := sha256.Sum256([]byte(form))
	if err := signer.NewSigner().SignHTTP(ctx, c.credentials, request, hex.EncodeToString(sum[:]), "ec2", c.region, time.Now()); err != nil {
		return err
	}
	response, err := c.client.Do(request)
	if err != nil {
		return https.Explain(err, c.secrets()...)
	}
	defer response.Body.Close()
	body, err := foreign.ReadXML(response.Body, maxAnswer)
	if err != nil {
		return https.Explain(err, c.secrets()...)
	}
	return c.decode(action, response.StatusCode, body, out)
}

func (c *connection) decode(action string, status int, body []byte, out any) error {
	var root struct {
		XMLName xml.Name
		refusal
	}
	switch err := xml.Unmarshal(body, &root); {
	case err == nil && status == http.StatusOK && root.XMLName.Local == action+"Response":
		return foreign.Error(xml.Unmarshal(body, out), c.secrets()...)
	case err == nil && status != http.StatusOK && root.Code != "":
		return &refusal{Code: c.quote(root.Code), Message: c.quote(root.Message), status: status}
	default:
		return fmt.Errorf("the answer, with HTTP status %d, is not one of EC2: correct the address", status)
	}
}

func (c *connection) secrets() []string {
	return []string{c.credentials.AccessKeyID, c.credentials.SecretAccessKey, c.credentials.SessionToken}
}

// quote returns EC2's words for a message.
func (c *connection) quote(words string) string { return foreign.Text(words, c.secrets()...) }
