// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// exchangeTimeout limits an exchange of the pod's token, which goes on after the call that began it has ended.
	exchangeTimeout = 15 * time.Second
	// renewBefore is how long before their end temporary credentials are replaced.
	renewBefore = 5 * time.Minute
)

// credentials returns the access key in the target's Secret, or else the credentials of the manager's pod.
func (d *Driver) credentials(ctx context.Context, t fencing.Target, region string) (aws.Credentials, error) {
	if t.Credentials != (fencing.Credentials{}) {
		return aws.Credentials{AccessKeyID: t.Credentials.Username, SecretAccessKey: t.Credentials.Password}, nil
	}
	provider, err := d.pod.provider(ctx, region)
	if err != nil {
		return aws.Credentials{}, err
	}
	out, err := provider.Retrieve(ctx)
	if answer, ok := errors.AsType[*awshttp.ResponseError](err); ok && answer.HTTPStatusCode() == http.StatusForbidden {
		return out, fmt.Errorf("%w: the manager's pod may not assume its role: correct the role's trust policy: %w", fencing.ErrLoginRejected, foreign.Error(err))
	}
	if err != nil {
		return out, fmt.Errorf("%w: the manager's pod gets no credentials: %w", fencing.ErrUnreachable, foreign.Error(err))
	}
	return out, nil
}

// podIdentity has the providers of the pod's credentials by region. Each keeps its credentials while they are valid.
type podIdentity struct {
	mu        sync.Mutex
	providers map[string]aws.CredentialsProvider
}

// provider returns what the environment names, such as a web identity or the agent of EKS Pod Identity. It never uses the
// role of the manager's host: a right to stop instances in that role would be every pod's that reaches the metadata service.
func (p *podIdentity) provider(ctx context.Context, region string) (aws.CredentialsProvider, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.providers[region]; known != nil {
		return known, nil
	}
	client := awshttp.NewBuildableClient().WithTimeout(exchangeTimeout).
		WithTransportOptions(func(t *http.Transport) { t.MaxResponseHeaderBytes = foreign.MaxHeader })
	loaded, err := config.LoadDefaultConfig(ctx, config.WithRegion(region),
		config.WithEC2IMDSClientEnableState(imds.ClientDisabled), config.WithDefaultsMode(aws.DefaultsModeStandard),
		config.WithRetryer(func() aws.Retryer { return aws.NopRetryer{} }),
		config.WithHTTPClient(client), config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client }),
		config.WithAPIOptions([]func(*middleware.Stack) error{limitAnswers}),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore }))
	if err != nil {
		return nil, fmt.Errorf("%w: correct the AWS variables in the environment of the manager's pod: %w", fencing.ErrInvalidTarget, err)
	}
	if aws.IsCredentialsProvider(loaded.Credentials, (*ec2rolecreds.Provider)(nil)) {
		return nil, fmt.Errorf("%w: the manager's pod has no AWS identity: give its service account an IAM role and restart it, or set credentialsSecretRef", fencing.ErrSecretMissing)
	}
	if p.providers == nil {
		p.providers = map[string]aws.CredentialsProvider{}
	}
	p.providers[region] = loaded.Credentials
	return loaded.Credentials, nil
}

// limitAnswers limits what the SDK reads of an answer with credentials. An HTTP client of our own cannot do that, because the
// SDK adds AWS_CA_BUNDLE only to its own kind.
func limitAnswers(stack *middleware.Stack) error {
	limit := func(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleDeserialize(ctx, in)
		if response, ok := out.RawResponse.(*smithyhttp.Response); ok && err == nil {
			defer response.Body.Close()
			var text []byte
			text, err = foreign.ReadAll(response.Body, maxAnswer)
			response.Body = io.NopCloser(bytes.NewReader(text))
		}
		return out, metadata, err
	}
	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("LimitAnswers", limit), middleware.After)
}
