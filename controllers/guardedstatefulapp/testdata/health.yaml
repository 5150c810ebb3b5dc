# Which of Stalled, Reconciling, Blocked, Held and Ready are True for an app, and what Flux and Argo CD make of that.
# conditions_test.go checks the first with the reconciler. test/packaging/chart checks the others with kstatus and with Lua.
can be fenced: {conditions: [Ready], flux: Current, argo: Healthy}
cannot be fenced: {conditions: [], flux: InProgress, argo: Progressing}
cannot be fenced, in Observe: {conditions: [Ready], flux: Current, argo: Healthy}
cannot be fenced, in Shadow: {conditions: [Ready], flux: Current, argo: Healthy}
is not protected, in Shadow: {conditions: [], flux: InProgress, argo: Progressing}
has no pod yet: {conditions: [], flux: InProgress, argo: Progressing}
is scaled to zero: {conditions: [Ready], flux: Current, argo: Healthy}
has no workload yet: {conditions: [Reconciling], flux: InProgress, argo: Progressing}
selects no pod yet: {conditions: [Reconciling], flux: InProgress, argo: Progressing}
has a volume that does not detach: {conditions: [Blocked], flux: InProgress, argo: Degraded}
is refused: {conditions: [Stalled], flux: Failed, argo: Degraded}
