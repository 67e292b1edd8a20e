namespace Orleans.Raft.Cluster;

/// <summary>
/// All advice that the status, the console, the health checks and the alerts give, so that they say the same.
/// <para>
/// Advice that is never followed goes wrong unnoticed, and is then first tried in an emergency. So for each command in a
/// remedy there is a test that brings the situation about, runs the command as it is printed, and checks the result.
/// That test has the trait <c>Remedy</c> with the kind and the command, such as <c>silo-down: silo remove</c>.
/// <c>RemedyTests</c> fails if such a test is missing, or if an alert's text is not one of these. It calls each member
/// with the names of its parameters in capitals, so all parameters are strings. Words in capitals are for the operator to
/// fill in.
/// </para>
/// </summary>
internal static class Remedies
{
    private const string Spare = "a silo whose Voters setting also lists itself";

    private const string ClassMissing =
        "If the silos with that class are down, start them. If the class was renamed, give it its former grain type with "
        + "[GrainType]. If it was removed for good,";

    // Silence never proves a loss (docs/safety/liveness.md#health).
    private const string CheckGone =
        "First check on their machines that the missing silos are really gone. If they run, stop none of them, and repair the network.";

    // Lost majorities.

    /// <summary>The catalog has no majority, so no command for a running cluster can change anything.</summary>
    /// <param name="directory">The rest of the command line, from the first survivor's directory on.</param>
    public static Remedy CatalogLost(string directory) =>
        new(
            "catalog-lost",
            $"{CheckGone} If they are down and still have their data directories, restart them with those, and nothing is lost. If "
                + "not, stop all silos, make a copy of each directory that is left, and run "
                + $"'orleans-raft recover --from-survivor {directory}', with one "
                + "--from-survivor for each silo that still has its data. That can lose the latest writes. Then empty "
                + "the directories of all other silos, and start all silos."
        );

    /// <summary>No silo that runs has a replica of the catalog, without which there is no recovery.</summary>
    public static Remedy CatalogGone(string silos) =>
        new(
            "catalog-gone",
            $"{CheckGone} Only {silos} had the catalog. Start them with their data directories. If none of those is left, start "
                + "all silos with empty directories, and run 'orleans-raft restore BACKUP'. To include a backup's "
                + "increments, give --at now in place of its name."
        );

    /// <summary>Ends a message of a silo that waits for the catalog's majority, and cannot tell who has survived.</summary>
    public static Remedy LastResort() =>
        new(
            "last-resort",
            "stop all silos and run 'orleans-raft recover --from-survivor DIRECTORY' with the directories that are left."
        );

    /// <summary>A silo runs on a copy of its directory, and has replicas of groups with fewer than three.</summary>
    public static Remedy CopyIrreplaceable() =>
        new(
            "copy-irreplaceable",
            "Recover a group that has a second replica from that one, with 'orleans-raft group recover GROUP' or "
                + "RecoverGroupAsync. To run the others from the copy, and give up what it lacks, restart this silo with "
                + "RaftOptions.ResumeIrreplaceableReplicas."
        );

    /// <summary>Groups have no majority, and the catalog has one.</summary>
    public static Remedy MajorityLost() =>
        new(
            "majority-lost",
            $"{CheckGone} If they are down and still have their data directories, restart them with those, and nothing is lost. If "
                + "not, run 'orleans-raft group recover --all'. That can lose the latest writes."
        );

    /// <summary>A group was recovered without its data, and serves nothing.</summary>
    public static Remedy GroupEmptied(string group) =>
        new(
            "group-emptied",
            "Run 'orleans-raft restore BACKUP', which writes only to such groups. To include the increments of a backup, give "
                + $"--at now in place of its name. To let a group serve without its data, run 'orleans-raft group recover {group} --give-up'.",
            Group: group
        );

    /// <summary>The membership table has no majority, and the catalog has not lost its own.</summary>
    public static Remedy MembershipLost() =>
        new(
            "membership-lost",
            $"{CheckGone} Start the voters that are down. If a majority of the voters is gone for good or has lost the folder "
                + "clustering, stop all silos, empty that folder on each, take the silos that are gone out of Voters, "
                + "lower VoterCount to match, and start all silos together. The folder holds no states."
        );

    /// <summary>A group's state machine throws on a committed command.</summary>
    public static Remedy CommandThrows(string group, string entry, string command) =>
        new(
            "command-throws",
            "Deploy a fix of the state machine, and the group continues. To give the command up instead, run "
                + $"'orleans-raft group skip {group} --entry {entry} --command {command}' while all its silos run.",
            Group: group
        );

    /// <summary>A group or the membership table has a majority and no leader.</summary>
    public static Remedy Electing() =>
        new("electing", "An election takes a few seconds. If this persists, check the network between the silos.");

    // Silos.

    /// <summary>Voters run, and the handshake with them fails.</summary>
    public static Remedy Rejected(string silos) =>
        new(
            "rejected",
            $"No data is lost, so keep the data directories of {silos} and of this silo. Follow the reason in the message: all silos need the same "
                + "Secret, ClusterId and Voters, and certificates that the others trust. Correct the silo that differs, "
                + "and restart it."
        );

    /// <summary>Processes take the connections to voters, and the handshake times out.</summary>
    public static Remedy Unanswered(string silos) =>
        new(
            "unanswered",
            $"Keep all data directories: the addresses of {silos} take connections, but no answer comes. If those silos "
                + "use TLS, give this one the same settings. Check the network for lost packets and a wrong MTU. Only if "
                + "they hang on their own machines too, restart them with their data directories. If they "
                + "are gone for good, stop what listens at their addresses, and the status says how to continue."
        );

    /// <summary>This silo lacks a majority, and silos that don't answer it are connected as voters.</summary>
    public static Remedy Unreached(string silos) =>
        new(
            "unreached",
            $"Ask {silos} for the status: the cluster may work without this silo. Stop none of them, and keep all data "
                + "directories. Check their processor load, and the network to their silo ports for a firewall, lost "
                + "packets and a wrong MTU."
        );

    /// <summary>Silos answer as silos, and this one does not reach their voters.</summary>
    public static Remedy VotersUnreachable(string silos) =>
        new(
            "voters-unreachable",
            $"Keep all data directories: {silos} can be reached, but not from here at the address in Voters. Check that "
                + "address, and the network and the firewalls on its port."
        );

    /// <summary>A path, a duration or a switch does not mean what it seems to.</summary>
    public static Remedy SettingMistyped() =>
        new(
            "setting-mistyped",
            "Correct the setting, and restart one silo at a time. If it names a directory that has files, move them to "
                + "the right place while the silo is stopped, and before its container is deleted."
        );

    /// <summary>A certificate is in the last part of its life.</summary>
    public static Remedy CertificateExpires() =>
        new(
            "certificate-expires",
            "Renew the certificate, and replace its files. The silos use them within seconds. A certificate that is set "
                + "in code needs a rolling restart."
        );

    /// <summary>A certificate has expired.</summary>
    public static Remedy CertificateExpired() =>
        new(
            "certificate-expired",
            "Stop no other silo. Renew the certificate, and replace its files, which needs no restart. If it is set in "
                + "code, restart its silo with the new one, or all silos together if several have expired."
        );

    /// <summary>A silo keeps its former certificate, because the new files are wrong.</summary>
    public static Remedy CertificateFiles() =>
        new("certificate-files", "Correct the files. The former certificate and authorities stay in use until then.");

    /// <summary>Silos lack the authority of another silo's certificate.</summary>
    public static Remedy AuthorityMissing(string silos) =>
        new("authority-missing", $"Add that authority to the AuthorityFile of {silos}. That needs no restart.");

    /// <summary>Groups have no majority, and a silo that runs has their data in replicas that have stopped.</summary>
    public static Remedy RestartFirst(string silos) =>
        new(
            "restart-first",
            $"Read the cause in the log of {silos}, fix it, and restart with the same data directory. Those replicas may "
                + "have the latest writes. If a silo does not start again, the status says how to continue without it."
        );

    /// <summary>A start waits for other silos.</summary>
    public static Remedy StartSilos(string silos) =>
        new(
            "start-silos",
            $"Start {silos}. If they run, check their names and addresses, and read their logs. This start needs every "
                + "silo in Voters and InitialSilos, so take those out that are gone for good, and lower VoterCount to match."
        );

    /// <summary>A silo is on its way into the cluster.</summary>
    public static Remedy SiloStarting(string silo) =>
        new("silo-starting", "Wait for it, and do not stop another silo. If this persists, read its log.", silo);

    /// <summary>A silo runs, and lacks its replicas for a reason that it names itself.</summary>
    public static Remedy NotReady(string silo) =>
        new("not-ready", "Do what that message says, or wait if it asks for nothing. Do not stop another silo.", silo);

    /// <summary>A silo is to be removed for good, and is a holder.</summary>
    public static Remedy StillHolder(string silo) =>
        new(
            "still-holder",
            $"Set RaftOptions.HoldsReplicas to false on it, or run 'orleans-raft silo drain {silo}', or call RemoveSiloAsync.",
            silo
        );

    /// <summary>New groups cannot be placed, because all silos are out of service or are not holders.</summary>
    public static Remedy NoHolder() =>
        new("no-holder", "Set RaftOptions.HoldsReplicas to true on one, or run 'orleans-raft silo add SILO'.");

    /// <summary>A silo stops, or is down while no command can replace it.</summary>
    public static Remedy StartAgain(string silo) =>
        new(
            "start-again",
            $"First check whether {silo} runs. If it has stopped, start it again with its data directory.",
            silo
        );

    /// <summary>A silo runs without the data that it had, and can't get it back from a majority.</summary>
    public static Remedy DirectoryLost(string silo) =>
        new("directory-lost", "If its former data directory still exists, restart the silo with that one.", silo);

    /// <summary>A silo is down, and all its groups have a majority.</summary>
    public static Remedy SiloDown(string silo) =>
        new(
            "silo-down",
            $"{StartIfDown(silo)} If it "
                + $"is gone for good, run 'orleans-raft silo remove {silo}'. For a voter, that needs a running spare: "
                + $"{Spare}.",
            silo
        );

    /// <summary>A voter is down, and all silos that run are voters.</summary>
    public static Remedy VoterNeedsNewSilo(string silo) =>
        new(
            "voter-needs-new-silo",
            $"{StartIfDown(silo)} If it is gone for good, its vote "
                + $"needs a spare, and none runs. Start a new holder as {Spare}, and then run "
                + $"'orleans-raft silo remove {silo}'.",
            silo
        );

    /// <summary>A voter is down, and a holder runs that could be a spare. It may restart once no group needs it.</summary>
    public static Remedy VoterNeedsSpare(string silo, string holder) =>
        new(
            "voter-needs-spare",
            $"{StartIfDown(silo)} If it is gone for good, its vote "
                + $"needs a spare, and none runs. First run 'orleans-raft silo drain {silo}'. Then add {holder} to the "
                + $"Voters setting of {holder}, restart it, and run 'orleans-raft silo remove {silo}'.",
            silo
        );

    /// <summary>A silo runs, and some of the others don't reach it.</summary>
    public static Remedy LinkCut(string silo) =>
        new(
            "link-cut",
            "Repair the network between them. Storage recovers by itself in each group that has a replica on a silo "
                + $"that reaches all others. To end the failures of Orleans' calls sooner, stop {silo} as soon as "
                + $"'orleans-raft silo can-stop {silo}' succeeds, and keep its data directory. Ask for the status again "
                + "before you stop another silo.",
            silo
        );

    /// <summary>The round trips to one silo are often slow, and those between the others are not.</summary>
    public static Remedy SiloSick(string silo) =>
        new(
            "silo-sick",
            $"Check the network of {silo} for lost packets, and its processor load. It hands its groups to other leaders "
                + "by itself, but calls to its grains stay slow until you repair or stop it. Stop no other silo.",
            silo
        );

    /// <summary>The round trips between two silos are often slow, and their other links are not.</summary>
    public static Remedy LinkSlow() =>
        new(
            "link-slow",
            "Check the network between them for lost packets. Meanwhile, both hand their groups to other leaders."
        );

    /// <summary>Two silos run, and the link between them is not yet known to work or to be cut.</summary>
    public static Remedy LinkSilent() =>
        new(
            "link-silent",
            "After a restart or a pause, a link needs a few seconds. If this persists, check the network."
        );

    /// <summary>A silo without replicas is active in membership, and no silo reaches it.</summary>
    public static Remedy WorkerSilent(string silo) =>
        new(
            "worker-silent",
            $"If {silo} runs, check the network. If it has crashed, Orleans declares it dead, and nothing else is needed.",
            silo
        );

    /// <summary>A silo's own voter takes no part.</summary>
    public static Remedy VoterIdle(string silo) =>
        new("voter-idle", "Do not stop another voter until this one votes again.", silo);

    /// <summary>A silo seems to run, and does not answer in time.</summary>
    public static Remedy SiloSlow(string silo) =>
        new("silo-slow", $"Check the processor load, the network, the disk and the log of {silo}.", silo);

    /// <summary>A silo has replicas and is not a holder.</summary>
    public static Remedy NotHolder(string silo) =>
        new(
            "not-holder",
            $"If {silo} has a persistent volume, run 'orleans-raft silo add {silo}' or call AddSiloAsync. If not, run "
                + $"'orleans-raft silo drain {silo}' or call RemoveSiloAsync before it stops.",
            silo
        );

    /// <summary>A silo is to give its replicas away, and still has some.</summary>
    public static Remedy Draining(string silo) =>
        new(
            "draining",
            $"Do not stop {silo} yet. 'orleans-raft silo drain {silo}' moves its replicas and waits for them, also "
                + "without the autopilot. 'orleans-raft autopilot plan' shows what is in their way.",
            silo
        );

    // Copies.

    /// <summary>Silos have replicas of a family that their code does not register.</summary>
    /// <param name="family">Its name.</param>
    /// <param name="registration">The call that registers it.</param>
    public static Remedy Unregistered(string family, string registration) =>
        new(
            "unregistered",
            $"If a deployment or its rollback is under way, finish it. To use the data, let all silos call {registration}. "
                + $"Until then, these groups keep no silo from stopping or leaving. To delete the data, run 'orleans-raft group drop {family}'."
        );

    /// <summary>The autopilot leaves a group alone, because its replicas were placed by hand.</summary>
    public static Remedy Pinned() =>
        new("pinned", "Place the replicas by hand, or hand the group back with 'orleans-raft group unpin GROUP'.");

    /// <summary>Groups lack a working copy, and have a majority.</summary>
    public static Remedy CopiesLacking() =>
        new(
            "copies-lacking",
            "Start any silo that is down, and do not stop another one. 'orleans-raft autopilot plan' shows what the "
                + "cluster repairs by itself, and what keeps it from doing so."
        );

    /// <summary>Groups have fewer copies than configured, and a silo runs that could take one.</summary>
    public static Remedy FewCopies(string silo) =>
        new(
            "few-copies",
            "If the autopilot is on, wait: a new holder usually gets its copies after SettleTime. If "
                + $"{silo} is no holder and has a persistent volume, or the autopilot is off, run 'orleans-raft silo add "
                + $"{silo}' or call AddSiloAsync. 'orleans-raft autopilot plan' shows what is in the way of the copies.",
            silo
        );

    /// <summary>Groups have fewer copies than configured, because a drained silo had no successor.</summary>
    public static Remedy Drained(string silo) =>
        new(
            "drained",
            $"Stop no other silo. To give {silo} its copies back, run 'orleans-raft silo add {silo}' while it runs. Or start "
                + $"another holder. To stay with fewer silos and fewer copies, run 'orleans-raft silo remove {silo}'.",
            silo
        );

    /// <summary>A replica differs from the majority, or has stopped for a reason that a restart does not remove.</summary>
    public static Remedy ReplicaDamaged(string group, string silo) =>
        new(
            "replica-damaged",
            $"Check the disk of {silo}. The autopilot rebuilds a damaged replica while it is On and a majority is "
                + $"intact. To do that yourself, run 'orleans-raft group rebuild {group} {silo}'.",
            silo,
            group
        );

    /// <summary>A file in a silo's data directory is damaged.</summary>
    public static Remedy DirectoryDamaged(string silo) =>
        new(
            "directory-damaged",
            $"Check the disk of {silo}. While the autopilot is On, the silo renews the directory as soon as the others "
                + $"have all its data. To do that yourself, wait until 'orleans-raft silo can-stop {silo}' succeeds, and "
                + "restart the silo with an empty directory.",
            silo
        );

    /// <summary>Silos run on files that were deleted, and groups have no majority without them.</summary>
    public static Remedy FilesGone(string silos) =>
        new(
            "files-gone",
            $"Do not stop or restart {silos}. Start any silo that is down, and run 'orleans-raft backup create --to DIRECTORY' "
                + "with a directory on your own machine. Only when that has succeeded, stop all silos, start them with empty "
                + "data directories and Orleans:Raft:Backup:WaitForRestore, and run 'orleans-raft restore BACKUP --from DIRECTORY'."
        );

    /// <summary>The replicas of a group differ, and no majority agrees.</summary>
    public static Remedy Disputed(string group) =>
        new(
            "disputed",
            "Start any silo that is down. Otherwise read the evidence that 'orleans-raft autopilot events' names, and "
                + $"decide which replica is right. Run 'orleans-raft group rebuild {group} WRONG --from RIGHT' with the "
                + "names of their silos, once for each wrong replica. The next audit ends the alarm.",
            Group: group
        );

    /// <summary>A silo's store or one of its replicas has stopped, and may start again.</summary>
    public static Remedy Faulted(string silo) =>
        new(
            "faulted",
            $"Read the cause in the log of {silo}, fix it, and restart the silo. If the fault returns, "
                + "'orleans-raft status' names the group and the command that repairs it.",
            silo
        );

    /// <summary>Replicas have stopped, and would stop again after a restart.</summary>
    public static Remedy FaultedForGood(string silo) =>
        new("faulted-for-good", $"The log of {silo} has the cause. A restart helps only once that is fixed.", silo);

    /// <summary>A grain call filter rejects the calls between silos.</summary>
    public static Remedy CallsRejected(string silo) =>
        new("calls-rejected", "Change the grain call filter so that it lets the calls of Raft pass.", silo);

    // Disks and load.

    /// <summary>A volume is full, or nearly so.</summary>
    public static Remedy DiskFull(string silo) =>
        new(
            "disk-full",
            $"Enlarge the volume of {silo}, or delete the files of other programs from it. The silo needs no restart. "
                + "While writes still succeed, a further holder helps too. Never delete files in the data directory.",
            silo
        );

    /// <summary>A process has no file descriptors left.</summary>
    public static Remedy OpenFiles(string silo) =>
        new(
            "open-files",
            $"Find what keeps files or connections open in the process of {silo}, or raise its limit of open files. Its "
                + "stores resume by themselves when they can open files again.",
            silo
        );

    /// <summary>Writes to a log take too long.</summary>
    public static Remedy DiskHangs(string silo) =>
        new(
            "disk-hangs",
            $"Check the disk of {silo}, and its limits for throughput and operations per second. Move to a faster one.",
            silo
        );

    /// <summary>A silo's whole process keeps standing still.</summary>
    public static Remedy ProcessStalls(string silo) =>
        new(
            "process-stalls",
            $"Look for a processor limit, swapping, a paused virtual machine or long garbage collections on {silo}.",
            silo
        );

    /// <summary>Work keeps waiting for a thread of a silo's pool.</summary>
    public static Remedy PoolStarved(string silo) =>
        new(
            "pool-starved",
            $"Remove calls that block threads of the pool on {silo}, such as .Result, Wait() and Thread.Sleep, or raise "
                + "ThreadPoolMinThreads. If its processors are busy, add silos.",
            silo
        );

    /// <summary>Requests arrive faster than they are served.</summary>
    public static Remedy Overloaded() => new("overloaded", "Add silos, or limit the concurrency of the callers.");

    /// <summary>A state store does not keep up with the writes.</summary>
    public static Remedy StateStoreBehind() =>
        new(
            "state-store-behind",
            "If this is the only such silo, check its disk and its processor load. Otherwise add silos, or raise "
                + "RaftEngineOptions.StateCompactionBytesPerSecond if the disks have throughput to spare."
        );

    /// <summary>A silo keeps losing the leadership of its groups.</summary>
    public static Remedy LeadersUnstable() =>
        new(
            "leaders-unstable",
            "Look for a processor limit, blocked thread pool threads, long garbage collections or packet loss. If the "
                + "pauses cannot be avoided, raise RaftOptions.ElectionTicks."
        );

    /// <summary>The calls of a silo keep failing, in groups that seem to have a majority.</summary>
    public static Remedy CallsFail(string silo) =>
        new(
            "calls-fail",
            $"Solve the other problems first, if there are any. Otherwise follow the error, and read the log of {silo}. "
                + "A write with an unknown outcome may have been stored.",
            silo
        );

    /// <summary>A grain keeps reading a state that can't be deserialized.</summary>
    public static Remedy StateUnreadable(string silo) =>
        new(
            "state-unreadable",
            $"The log of {silo} has the grains and the exception. Deploy a class that can read the state. To give the state "
                + "up instead, take a backup and run 'orleans-raft state clear TYPE KEY'.",
            silo
        );

    /// <summary>An alert reports a finding that has no alert of its own.</summary>
    public static Remedy SeeStatus() => new("see-status", "'orleans-raft status' names the cause and its remedy.");

    /// <summary>Reads or writes have failed.</summary>
    public static Remedy RequestsFail() =>
        new(
            "requests-fail",
            "'orleans-raft status' names the cause and its remedy while it lasts. Afterwards, read the logs of the silos. "
                + "A write with an unknown outcome may have been stored."
        );

    /// <summary>The monitoring does not reach silos.</summary>
    public static Remedy NotScraped() =>
        new(
            "not-scraped",
            "Start what is down, with an empty volume if its own is lost. If it runs, check the token and the addresses "
                + "on the page of targets in Prometheus."
        );

    // Backups.

    /// <summary>There is no recent backup.</summary>
    public static Remedy BackupOverdue() =>
        new(
            "backup-overdue",
            "Run 'orleans-raft backup create'. It takes a backup now, or says what keeps backups from succeeding. "
                + "Directory and Interval in the section Orleans:Raft:Backup set the schedule."
        );

    /// <summary>There is no recent backup, and the silo has neither a directory nor a sink for one.</summary>
    public static Remedy BackupWithoutPlace() =>
        new(
            "backup-without-place",
            "Run 'orleans-raft backup create --to DIRECTORY', which brings a backup to your own machine. Directory and "
                + "Interval in the section Orleans:Raft:Backup let the silos take backups by themselves."
        );

    /// <summary>The schedule fails, for a cause that its message names.</summary>
    public static Remedy BackupFailing() =>
        new(
            "backup-failing",
            "Fix the cause, and the schedule continues by itself. If the backups' volume is full, choose old ones from "
                + "'orleans-raft backup list', and run 'orleans-raft backup delete NAME'. To keep it from filling again, "
                + "enlarge it or lower Orleans:Raft:Backup:Keep."
        );

    /// <summary>A check or a verification has found damage in a kept backup.</summary>
    public static Remedy BackupDamaged() =>
        new(
            "backup-damaged",
            "'orleans-raft backup list' shows the damage. Put the files or the key back, and the next check notices that. "
                + "After a failed verification, also run 'orleans-raft backup verify NAME'. To give the backup up, run "
                + "'orleans-raft backup delete NAME'."
        );

    /// <summary>Another running cluster writes its backups to the same place.</summary>
    public static Remedy BackupPlaceShared() =>
        new(
            "backup-place-shared",
            "Give each cluster its own bucket, container, prefix or directory in the section Orleans:Raft:Backup, or stop "
                + "the one that is no longer needed."
        );

    /// <summary>The full backups are recent, and their increments are not.</summary>
    public static Remedy IncrementsOverdue() =>
        new(
            "increments-overdue",
            "Fix the cause that the status or the silos' log names, and the increments continue by themselves. They need "
                + "a leader in every group, and a place for backups that all silos share."
        );

    /// <summary>The cluster rejects grains until a backup has been restored, or its restore has been completed.</summary>
    public static Remedy Restore(string backup) =>
        new(
            "restore",
            $"Unless a restore is running, run 'orleans-raft restore {backup}'. 'orleans-raft backup list' shows the "
                + "backups. For a backup on your own machine, add --from DIRECTORY to both. To include a backup's "
                + "increments, give --at now in place of its name, unless a restore is to be completed."
        );

    /// <summary>An operator or a restore has paused expiry.</summary>
    public static Remedy ExpiryPaused() =>
        new(
            "expiry-paused",
            "'orleans-raft expiry status' counts the states that are overdue. If they may be deleted, run "
                + "'orleans-raft expiry resume'."
        );

    /// <summary>An expiry is stored, and no running silo declares it.</summary>
    /// <param name="expiry">Its name, provider and version, as arguments.</param>
    public static Remedy ExpiryUndeclared(string expiry) =>
        new(
            "expiry-undeclared",
            "If the grain class was renamed, give it its former grain type with [GrainType], or declare an expiry for "
                + $"that type. If these states are meant to stay, run 'orleans-raft index drop {expiry}'."
        );

    /// <summary>An erasure keeps failing.</summary>
    public static Remedy ErasureFailing() =>
        new("erasure-failing", "Remove that cause. The erasure then completes by itself.");

    /// <summary>An index answers no queries, or lacks states.</summary>
    public static Remedy IndexFailing() =>
        new(
            "index-failing",
            "'orleans-raft index list' shows the progress of a build, and the states on which a selector fails. Write or "
                + "clear those states, or deploy a corrected selector."
        );

    /// <summary>Stored states keep an index from becoming unique.</summary>
    public static Remedy IndexDuplicates() =>
        new(
            "index-duplicates",
            "'orleans-raft index list' names states that have the same value. Change or clear all but one of them."
        );

    // Removed grain classes.

    /// <summary>Reminders belong to a grain type whose class no silo has had for ten minutes.</summary>
    public static Remedy RemindersOrphaned(string type) =>
        new("reminders-orphaned", $"{ClassMissing} run 'orleans-raft reminder drop {type}'.");

    /// <summary>Durable jobs belong to a grain type whose class no silo has had for ten minutes.</summary>
    public static Remedy JobsOrphaned(string type) =>
        new("jobs-orphaned", $"{ClassMissing} run 'orleans-raft journal drop-jobs {type}'.");

    /// <summary>Stream subscriptions belong to a grain type whose class no silo has had for ten minutes.</summary>
    public static Remedy SubscriptionsOrphaned(string type) =>
        new("subscriptions-orphaned", $"{ClassMissing} run 'orleans-raft stream drop-subscriptions {type}'.");

    // Moves.

    /// <summary>The copy or the mirror of a provider's move keeps failing.</summary>
    public static Remedy MoveStuck() =>
        new(
            "move-stuck",
            "'orleans-raft move status' names the states that fail, and the causes. Fix those, and the move continues by "
                + "itself."
        );

    /// <summary>A silo runs without a move that the cluster has recorded.</summary>
    public static Remedy MoveUndeclared(string provider) =>
        new(
            "move-undeclared",
            "Declare the move on all silos again. If it is not under way, and the provider is to start without the other "
                + $"storage's states, run 'orleans-raft move abandon {provider}'."
        );

    // Streams.

    /// <summary>An implicit subscriber does not take an event.</summary>
    /// <param name="delivery">The delivery's id and provider, as arguments.</param>
    public static Remedy EventStuck(string delivery) =>
        new(
            "event-stuck",
            $"'orleans-raft stream show {delivery}' prints the event. Fix the subscriber, and it continues. To continue "
                + $"without the event, keep it as a dead letter with 'orleans-raft stream park {delivery}', or give it up "
                + $"with 'orleans-raft stream skip {delivery}'."
        );

    /// <summary>An explicit subscriber does not take an event.</summary>
    public static Remedy SubscriptionStuck(string delivery) =>
        new("subscription-stuck", $"{EventStuck(delivery).Text} {SubscriberGone(delivery)}");

    /// <summary>An explicit subscriber fails although no event waits for it.</summary>
    public static Remedy SubscriberUnreachable(string delivery) =>
        new("subscriber-unreachable", $"Fix the subscriber, and it continues. {SubscriberGone(delivery)}");

    /// <summary>Deliveries are stuck, and the report has no room for the remedy of each.</summary>
    public static Remedy DeliveriesStuck() =>
        new(
            "deliveries-stuck",
            "'orleans-raft stream failing' lists the deliveries with their errors. Fix the subscribers, or skip or park "
                + "the events that they cannot handle."
        );

    /// <summary>A queue makes no progress, and no failing delivery explains that.</summary>
    public static Remedy QueueStalled() =>
        new(
            "queue-stalled",
            "'orleans-raft status' names the stream and the cause. If the storage of subscriptions fails, repair it, "
                + "or raise its MaxStateSize if the stream's subscriptions have outgrown that. Delivery then continues. "
                + "For any other cause, restart the silo that leads the queue."
        );

    /// <summary>Orleans' reminder service or a pulling agent is stopped on a silo that runs.</summary>
    public static Remedy ServiceStopped(string silo) =>
        new("service-stopped", $"If your code has stopped it, start it again. Otherwise restart {silo}.", silo);

    /// <summary>A queue's oldest undelivered event is old.</summary>
    public static Remedy SubscribersLag() =>
        new(
            "subscribers-lag",
            "'orleans-raft stream list' shows the lagging streams. Fix or speed up their subscribers."
        );

    /// <summary>Queues keep dead letters.</summary>
    public static Remedy DeadLetters() =>
        new(
            "dead-letters",
            "'orleans-raft stream letters' lists them with their errors. Fix the subscribers and run "
                + "'orleans-raft stream republish --all', or give the events up with 'orleans-raft stream purge --all'."
        );

    /// <summary>Events wait in outboxes, and their number does not fall.</summary>
    public static Remedy OutboxPending() =>
        new(
            "outbox-pending",
            "'orleans-raft stream list' shows which queue is full or does not answer. The events are not lost, and are "
                + "published when it takes them."
        );

    /// <summary>Subscribers lag so far that queues have little or no room.</summary>
    public static Remedy QueuesFull() =>
        new(
            "queues-full",
            "'orleans-raft stream list' shows the lagging streams. Fix their subscribers, or raise "
                + "RaftStreamOptions.MaxQueueBytes."
        );

    private static string StartIfDown(string silo) =>
        $"First check whether {silo} runs. If so, check its network and its processor load. If not, start it again, with an "
        + "empty data directory if its own is lost.";

    private static string SubscriberGone(string delivery) =>
        $"If the subscriber is gone for good, run 'orleans-raft stream unsubscribe {delivery}'.";
}
