//! The commands with which a framework starts the tasks that are due.

use super::steps::{ShellStep, is_among};

pub(crate) fn has_dispatcher(steps: &[ShellStep], is_minutely: bool) -> bool {
    // Laravel and Crunz, Magento, Yii, Symfony, TYPO3 and CodeIgniter.
    const TASKS: &str =
        "schedule:run cron:run schedule/run scheduler:execute scheduler:run tasks:run";
    // Scripts of these names are dispatchers if they run each minute.
    const SCRIPTS: &str = "cron.php cron.sh scheduler.php";

    steps.iter().flat_map(|step| &step.words).any(|word| {
        is_among(TASKS, &word.text) || (is_minutely && is_among(SCRIPTS, word.file_name()))
    })
}
