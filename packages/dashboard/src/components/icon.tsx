// The dashboard's icons.
import {
  Activity,
  ArrowRightToLine,
  ArrowUp,
  Ban,
  Bookmark,
  Boxes,
  CalendarClock,
  ChartNoAxesColumn,
  Check,
  CheckCheck,
  ChevronDown,
  ChevronLeft,
  ChevronRight,
  Circle,
  CircleDashed,
  CircleDollarSign,
  CircleParking,
  Clock,
  Columns3,
  Contrast,
  Copy,
  Cpu,
  Download,
  Ellipsis,
  Gauge,
  Hand,
  Hourglass,
  Inbox,
  Info,
  KeyRound,
  Layers,
  Link2,
  ListFilter,
  ListTodo,
  Lock,
  Menu,
  Network,
  OctagonX,
  Pause,
  Pencil,
  Play,
  Plus,
  Radio,
  RotateCw,
  ScrollText,
  Search,
  SlidersHorizontal,
  SquareTerminal,
  Table,
  Trash2,
  TriangleAlert,
  Undo2,
  Webhook,
  WifiOff,
  Workflow,
  X,
  ZoomIn,
  ZoomOut,
} from "lucide-react";

const icons = {
  // States of jobs.
  pending: Circle,
  blocked: CircleDashed,
  scheduled: Clock,
  active: Play,
  held: Hand,
  retrying: RotateCw,
  waiting: Hourglass,
  rolling_back: Undo2,
  parked: CircleParking,
  completed: Check,
  dead: X,
  cancelled: Ban,
  // Pages.
  overview: ChartNoAxesColumn,
  queues: Layers,
  limits: Gauge,
  jobs: ListTodo,
  failures: OctagonX,
  schedules: CalendarClock,
  batches: Boxes,
  children: Workflow,
  workflows: Hourglass,
  workers: Cpu,
  tail: Activity,
  inbox: Inbox,
  cost: CircleDollarSign,
  cluster: Network,
  operations: CheckCheck,
  webhooks: Webhook,
  access: KeyRound,
  audit: ScrollText,
  settings: SlidersHorizontal,
  // What can be done, and the rest.
  search: Search,
  down: ChevronDown,
  layers: Layers,
  left: ChevronLeft,
  right: ChevronRight,
  zoomIn: ZoomIn,
  zoomOut: ZoomOut,
  more: Ellipsis,
  pause: Pause,
  resume: Play,
  plus: Plus,
  close: X,
  copy: Copy,
  up: ArrowUp,
  filter: ListFilter,
  columns: Columns3,
  table: Table,
  download: Download,
  theme: Contrast,
  warn: TriangleAlert,
  edit: Pencil,
  move: ArrowRightToLine,
  trash: Trash2,
  terminal: SquareTerminal,
  lock: Lock,
  offline: WifiOff,
  bookmark: Bookmark,
  info: Info,
  menu: Menu,
  link: Link2,
  signal: Radio,
} as const;

export type IconName = keyof typeof icons;

const filled = new Set<IconName>(["active", "resume"]);

/**
 * Shows an icon that is 16 pixels wide, or 14 with `small`. It is only decoration, so the text or button next to it
 * must carry the meaning.
 */
export function Icon({ name, small, className = "" }: { name: IconName; small?: boolean; className?: string }) {
  const Shape = icons[name];
  return (
    <Shape
      className={`i ${small ? "i-s" : ""} ${className}`}
      strokeWidth={2.25}
      fill={filled.has(name) ? "currentColor" : "none"}
      aria-hidden
    />
  );
}
